//! Writes the enums, records, options and exceptions of `include/libraft`. They mirror those of C.
//! `convert.hpp` converts each field by its type.

#[allow(dead_code)]
#[path = "generate-c/frozen.rs"]
mod frozen;

use std::path::Path;
use std::process::ExitCode;

use libraft_generate::model::{Enum, ErrorKind, Field, Interface, Part, Struct, Type};
use libraft_generate::text::{Spelling, Text, constant_case, exception_text, snake_case, wrap};
use libraft_generate::{Result, Written};

/// The enums that `Error` needs, which records contain in turn.
const OF_ERRORS: [&str; 3] = ["Code", "Outcome", "ProblemKind"];
const BY_HAND: [&str; 2] = ["Leader", "Txn"];

fn main() -> ExitCode {
    libraft_generate::run(files)
}

fn files(interface: &Interface, _: &Path) -> Result<Vec<Written>> {
    let codes = OF_ERRORS.map(|name| enumeration(interface.enumeration(name))).concat();
    let experimental = types(interface, Part::Experimental)?;
    let experimental =
        format!("namespace experimental {{\n\n{experimental}}}  // namespace experimental\n\n");
    Ok(vec![
        header("code", "config", &codes),
        header("error_kinds", "error", &exceptions(&interface.error_kinds)),
        header("records", "convert", &types(interface, Part::Core)?),
        header("store_records", "records", &types(interface, Part::Store)?),
        header("experimental_records", "records", &experimental),
    ])
}

fn header(name: &str, includes: &str, content: &str) -> Written {
    let guard = format!("LIBRAFT_{}_HPP", name.to_uppercase());
    let of_c = name.strip_suffix("_records").map(|it| format!("#include <libraft_{it}.h>\n\n"));
    let content = format!(
        "#ifndef {guard}\n#define {guard}\n\n{}#include \"{includes}.hpp\"\n\n\
         LIBRAFT_NAMESPACE_BEGIN\n\n{content}LIBRAFT_NAMESPACE_END\n\n#endif",
        of_c.unwrap_or_default()
    );
    Written::new(format!("include/libraft/{name}.hpp"), "//", &content)
}

fn types(interface: &Interface, part: Part) -> Result<String> {
    let enums = frozen::ENUMS.iter().map(|row| interface.enumeration(row.0));
    let enums = enums.filter(|it| it.part == part && !OF_ERRORS.contains(&it.name.as_str()));
    let mut out = enums.map(enumeration).collect();
    let mut written = BY_HAND.to_vec();
    for (name, ..) in frozen::STRUCTS {
        structure(interface, part, name, &mut written, &mut out)?;
    }
    Ok(out)
}

/// Appends a struct of this part after those that it contains, unless it is written already.
fn structure(
    interface: &Interface,
    part: Part,
    name: &str,
    written: &mut Vec<&str>,
    out: &mut String,
) -> Result<()> {
    let Some((name, raw, listed)) = frozen::STRUCTS.iter().find(|row| row.0 == name) else {
        return Ok(());
    };
    let flat = interface.enums.iter().find(|it| it.name == *name);
    let (text, its_part, mut fields) = match flat {
        Some(of) => (&of.text, of.part, of.all_fields()),
        None => {
            let Struct { text, part, fields, .. } = interface.structure(name);
            (text, *part, fields.iter().collect())
        }
    };
    if its_part != part || written.contains(name) {
        return Ok(());
    }
    written.push(name);
    fields.retain(|field| listed.split_whitespace().any(|it| it == field.name));
    let is_input = interface.options.iter().any(|it| it.name == *name);
    let mut members = String::new();
    let mut body = String::new();
    if let Some(of) = flat {
        members += "  /// Fields that this kind does not use are zero.\n";
        members += &format!("  {} kind{{}};\n", enum_name(of));
        body += "    detail::copy(record.kind, raw.kind);\n";
    }
    for Field { name, text, ty, .. } in fields {
        structure(interface, part, contained(ty), written, out)?;
        members += &format!("{}  {} {name}{{}};\n", comment(text, "  "), type_name(ty)?);
        let function = if is_input { "lend(" } else { "copy(record." };
        body += &format!("    detail::{function}{name}, {});\n", raw_fields(name, ty));
    }
    let name = renamed(name);
    let conversion = if is_input {
        format!(
            "/// It points into this object.\n  libraft_{raw} to_c() const noexcept {{\n    \
             auto raw = detail::sized<libraft_{raw}>();\n{body}    return raw;"
        )
    } else {
        format!(
            "static {name} from_c(const libraft_{raw} &raw) {{\n    \
             {name} record;\n{body}    return record;"
        )
    };
    *out +=
        &format!("{}struct {name} {{\n{members}\n  {conversion}\n  }}\n}};\n\n", comment(text, ""));
    Ok(())
}

fn contained(of: &Type) -> &str {
    match of {
        Type::Optional(inner) | Type::List(inner) => contained(inner),
        Type::Record(name) | Type::Enum(name) => name,
        _ => "",
    }
}

fn raw_fields(name: &str, of: &Type) -> String {
    match of {
        Type::Optional(inner) => raw_fields(name, inner),
        Type::Bytes => format!("raw.{name}, raw.{name}_len"),
        Type::List(_) => format!("raw.{name}, raw.{name}_count"),
        Type::Duration => format!("raw.{name}_ms"),
        _ => format!("raw.{name}"),
    }
}

fn type_name(of: &Type) -> Result<String> {
    Ok(match of {
        // As in C, 0 means none.
        _ if of.is(&Type::Number) || of.is(&Type::Id) => "std::uint64_t".into(),
        _ if of.is(&Type::AnyLease) => "LeaseId".into(),
        Type::Flag => "bool".into(),
        Type::Signed => "std::int64_t".into(),
        Type::Duration => "std::chrono::milliseconds".into(),
        Type::Text | Type::Bytes | Type::Uuid => "std::string".into(),
        Type::Error => "Error".into(),
        Type::Optional(inner) => format!("std::optional<{}>", type_name(inner)?),
        Type::List(item) => format!("std::vector<{}>", type_name(item)?),
        Type::Record(name) | Type::Enum(name) => renamed(name).into(),
        _ => return Err(format!("teach generate-cpp the type {of:?}")),
    })
}

/// The store shares its namespace with the groups, and `delete` is a keyword.
fn renamed(name: &str) -> &str {
    match name {
        "GroupEvent" => "Event",
        "Event" => "StoreEvent",
        "EventKind" => "StoreEventKind",
        "Delete" => "Deletion",
        _ => name,
    }
}

fn enum_name(of: &Enum) -> String {
    let suffix = if of.has_fields() { "Kind" } else { "" };
    renamed(&of.name).trim_end_matches("Result").to_string() + suffix
}

fn enumeration(of: &Enum) -> String {
    let prefix = frozen::ENUMS.iter().find(|row| row.0 == of.name).expect(&of.name).1;
    let mut out = comment(&of.text, "");
    out += &format!("enum class {} : std::int32_t {{\n", enum_name(of));
    if of.name == "Code" {
        out += "  /// Success.\n  ok = LIBRAFT_OK,\n";
    }
    for variant in &of.variants {
        let name = snake_case(renamed(&variant.name));
        let in_c = constant_case(&variant.name);
        out += &comment(&variant.text, "  ");
        if !variant.fields.is_empty() {
            let fields: Vec<_> = variant.fields.iter().map(|it| it.name.as_str()).collect();
            out += &format!("  /// Fields: `{}`.\n", fields.join("`, `"));
        }
        if of.part_of(variant) == of.part {
            out += &format!("  {name} = LIBRAFT_{prefix}_{in_c},\n");
        } else {
            out += &format!("  {name} = {},\n", variant.number);
        }
    }
    out + "};\n\n"
}

fn exceptions(kinds: &[ErrorKind]) -> String {
    let mut classes = String::new();
    let mut cases = String::new();
    for kind in kinds {
        let class = format!("{}Error", kind.name);
        classes += &wrap(&exception_text(kind, &Cpp), "/// ", 100);
        classes += &format!(
            "class {class} final : public Error {{\n public:\n  \
             explicit {class}(Error error) : Error(std::move(error)) {{}}\n}};\n\n"
        );
        cases.extend(kind.codes.iter().map(|code| format!("    case {}:\n", Cpp.code(code))));
        if kind.depends_on_outcome {
            cases += "      if (error.outcome() == Outcome::unknown) ";
            cases += "throw OutcomeUnknownError(error);\n";
        }
        cases += &format!("      throw {class}(error);\n");
    }
    format!(
        "{classes}#if LIBRAFT_EXCEPTIONS\n\
         /// Throws an error as the class that its code and outcome select.\n\
         [[noreturn]] inline void throw_error(const Error &error) {{\n  switch (error.code()) {{\n\
         {cases}    case Code::ok:\n      break;\n  }}\n  throw error;\n}}\n#endif\n\n"
    )
}

fn comment(text: &Text, indent: &str) -> String {
    wrap(&text.spelled(&Cpp), &format!("{indent}/// "), 100)
}

struct Cpp;

impl Spelling for Cpp {
    fn name(&self, name: &str) -> String {
        format!("`{name}`")
    }

    fn code(&self, name: &str) -> String {
        format!("Code::{}", snake_case(name))
    }
}
