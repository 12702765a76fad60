//! C++: the structs, enums and classes of `include/libraft/`, and their conversions from and to
//! those of C.

use crate::model::{Enum, ErrorKind, Events, Field, Interface, Kind, Struct, Value};
use crate::text::{constant_case, exception_text, sentences, snake_case, wrap, Spelling, Text};
use crate::Written;

pub fn files(interface: &Interface) -> Vec<Written> {
    vec![
        header("code", "error", &["cstdint", "string"], &["config"], &codes(interface)),
        header(
            "error_kinds",
            "error",
            &["utility"],
            &["error"],
            &error_classes(&interface.error_kinds),
        ),
        header(
            "options",
            "options",
            &["chrono", "cstdint", "string", "vector"],
            &["checkpoint_store", "connector", "convert", "storage"],
            &options(interface),
        ),
        header(
            "status",
            "status",
            &["cstdint", "optional", "string"],
            &["code", "convert"],
            &statuses(interface),
        ),
        header("event", "event", &["cstdint"], &["status"], &events(&interface.events)),
    ]
}

fn header(name: &str, from: &str, system: &[&str], own: &[&str], content: &str) -> Written {
    let guard = format!("LIBRAFT_{}_HPP", name.to_uppercase());
    let system: String = system.iter().map(|file| format!("#include <{file}>\n")).collect();
    let own: String = own.iter().map(|file| format!("#include \"{file}.hpp\"\n")).collect();
    let content = format!(
        "// Generated from {} by `make generate`: edit that file.\n\
         #ifndef {guard}\n#define {guard}\n\n{system}\n{own}\n\
         LIBRAFT_NAMESPACE_BEGIN\n\n{content}LIBRAFT_NAMESPACE_END\n\n#endif\n",
        crate::read::path_of(from)
    );
    Written { path: format!("include/libraft/{name}.hpp"), content }
}

struct Cpp;

impl Spelling for Cpp {
    fn name(&self, name: &str) -> String {
        // The type of a duration has the unit, so the name does not need it.
        format!("`{}`", name.strip_suffix("_ms").unwrap_or(name))
    }
    fn code(&self, name: &str) -> String {
        format!("Code::{}", snake_case(name))
    }
}

fn comment(text: &str, indent: &str) -> String {
    wrap(text, &format!("{indent}/// "), 100)
}

fn spelled(text: &Text) -> String {
    text.spelled(&Cpp)
}

/// An enum whose values are the constants of C that begin with `prefix`.
fn enumeration(name: &str, text: &str, prefix: &str, values: &Enum, first: &str) -> String {
    let mut out = comment(text, "");
    out += &format!("enum class {name} : std::int32_t {{\n{first}");
    for value in &values.values {
        out += &comment(&spelled(&value.text), "  ");
        let (here, in_c) = (snake_case(&value.name), constant_case(&value.name));
        out += &format!("  {here} = LIBRAFT_{prefix}_{in_c},\n");
    }
    out + "};\n\n"
}

fn codes(interface: &Interface) -> String {
    let text =
        format!("{} A newer library may answer with others.", spelled(&interface.codes.text));
    let first = "  /// Success.\n  ok = LIBRAFT_OK,\n";
    enumeration("Code", &text, "ERR", &interface.codes, first)
        + &enumeration(
            "Outcome",
            &spelled(&interface.outcomes.text),
            "OUTCOME",
            &interface.outcomes,
            "",
        )
        + &plain_struct(interface.part("Leader"))
}

/// One exception class for each kind of error, and `Error::raise`, which selects the class.
fn error_classes(kinds: &[ErrorKind]) -> String {
    let mut out = String::new();
    for kind in kinds {
        let class = format!("{}Error", kind.name);
        out += &comment(&exception_text(kind, &Cpp), "");
        out += &format!(
            "class {class} final : public Error {{\n public:\n  \
             explicit {class}(Error error) : Error(std::move(error)) {{}}\n}};\n\n"
        );
    }
    out += "#if LIBRAFT_EXCEPTIONS\n[[noreturn]] inline void Error::raise() const {\n  switch (code()) {\n";
    for kind in kinds {
        for code in &kind.codes {
            out += &format!("    case {}:\n", Cpp.code(code));
        }
        if kind.depends_on_outcome {
            out += "      if (outcome() == Outcome::unknown) throw OutcomeUnknownError(*this);\n";
        }
        out += &format!("      throw {}Error(*this);\n", kind.name);
    }
    out + "    case Code::ok:\n      break;\n  }\n  throw *this;\n}\n#endif\n\n"
}

fn plain_struct(structure: &Struct) -> String {
    let mut out = comment(&spelled(&structure.text), "");
    out += &format!("struct {} {{\n", structure.name);
    for field in &structure.fields {
        out += &status_member(field);
    }
    out + "};\n\n"
}

fn options(interface: &Interface) -> String {
    let mut out = plain_struct(interface.part("InitialMember"));
    for structure in &interface.options {
        out += &option_struct(structure);
    }
    out
}

fn option_struct(structure: &Struct) -> String {
    let name = &structure.name;
    let raw = format!("libraft_{}", snake_case(name));
    let function = format!("default_{}", snake_case(name));
    let defaults = format!("detail::{function}()");
    let mut out = format!(
        "namespace detail {{\n\ninline const {raw} &{function}() noexcept {{\n  \
         return defaults<{raw}>({raw}_init);\n}}\n\n}}  // namespace detail\n\n"
    );
    out += &comment(&spelled(&structure.text), "");
    out += &format!("struct {name} {{\n");
    for field in &structure.fields {
        out += &option_member(field, &defaults);
    }

    let lists: Vec<String> = structure.fields.iter().filter_map(list_parameter).collect();
    out += "\n  /// The same for the C API; it points into this object, and into the arguments, which it fills.\n";
    out += &format!("  {raw} to_c({}) const {{\n", lists.join(", "));
    out += &format!("    {raw} options = {defaults};\n");
    for field in &structure.fields {
        out += &option_to_c(field);
    }
    out + "    return options;\n  }\n};\n\n"
}

/// The parameter of `to_c` that keeps the C form of a list.
fn list_parameter(field: &Field) -> Option<String> {
    match field.kind {
        Kind::InitialMembers => Some("std::vector<libraft_initial_member> &members".to_string()),
        Kind::Texts => Some(format!("std::vector<const char *> &c_{}", field.name)),
        _ => None,
    }
}

fn option_member(field: &Field, defaults: &str) -> String {
    let default = format!("{defaults}.{}", field.name);
    let name = field.name_without_unit();
    let limits = field.limits(["false", "true"]);
    let (member, text) = match field.kind {
        Kind::Id => (format!("std::uint64_t {name} = 0"), limits),
        Kind::Number if field.is_duration() => (
            format!("std::chrono::milliseconds {name} = detail::from_milliseconds({default})"),
            limits,
        ),
        Kind::Number => (format!("std::uint64_t {name} = {default}"), limits),
        Kind::SignedNumber => (format!("std::int64_t {name} = {default}"), limits),
        Kind::Flag => (format!("bool {name} = {default} != 0"), limits),
        Kind::Text | Kind::Path | Kind::OptionalPath => {
            let text = match &field.default {
                _ if field.is_required => String::new(),
                Some(Value::Text(text)) => format!("Empty, the default, means `{text}`."),
                _ => "Empty by default.".to_string(),
            };
            (format!("std::string {name}"), text)
        }
        Kind::Texts => (format!("std::vector<std::string> {name}"), limits),
        Kind::InitialMembers => (format!("std::vector<InitialMember> {name}"), limits),
        Kind::Storage => (format!("SharedStorage {name}"), "None by default.".to_string()),
        Kind::Connector => (format!("SharedConnector {name}"), "None by default.".to_string()),
        Kind::CheckpointStore => {
            (format!("SharedCheckpointStore {name}"), "None by default.".to_string())
        }
        other => unreachable!("no option is a {other:?}: {name}"),
    };
    comment(&sentences(&[&spelled(&field.text), &text]), "  ") + &assigned(&member)
}

/// A member with its value, on two lines where one is too long.
fn assigned(member: &str) -> String {
    match member.split_once(" = ") {
        Some((name, value)) if member.len() > 97 => format!("  {name} =\n      {value};\n"),
        _ => format!("  {member};\n"),
    }
}

fn option_to_c(field: &Field) -> String {
    let (raw, name) = (&field.name, field.name_without_unit());
    match field.kind {
        Kind::Number if field.is_duration() => {
            format!("    options.{raw} = detail::milliseconds({name});\n")
        }
        Kind::Id | Kind::Number | Kind::SignedNumber => format!("    options.{raw} = {name};\n"),
        Kind::Flag => format!("    options.{raw} = {name} ? 1 : 0;\n"),
        Kind::Texts => format!(
            "    c_{name}.clear();\n    for (const std::string &text : {name}) {{\n      \
             c_{name}.push_back(text.c_str());\n    }}\n    \
             options.{raw} = c_{name}.data();\n    options.{raw}_count = c_{name}.size();\n"
        ),
        Kind::InitialMembers => format!(
            "    members.clear();\n    for (const InitialMember &member : {name}) {{\n      \
             members.push_back({{member.node_id, member.address.c_str(), {{0, 0}}}});\n    }}\n    \
             options.{raw} = members.data();\n    options.{raw}_count = members.size();\n"
        ),
        Kind::Storage | Kind::CheckpointStore | Kind::Connector => {
            format!("    options.{raw} = {name}.handle();\n")
        }
        _ => format!("    options.{raw} = detail::or_null({name});\n"),
    }
}

fn statuses(interface: &Interface) -> String {
    let role = interface.enumeration("Role");
    let member_role = interface.enumeration("MemberRole");
    let mut out = enumeration("Role", &spelled(&role.text), "ROLE", role, "");
    out += &enumeration("MemberRole", &spelled(&member_role.text), "MEMBER", member_role, "");
    for structure in &interface.statuses {
        out += &plain_struct(structure);
    }
    out += &plain_struct(interface.part("Member"));
    out += "namespace detail {\n\n";
    for structure in &interface.statuses {
        out += &from_c(structure);
    }
    out + "}  // namespace detail\n\n"
}

fn status_member(field: &Field) -> String {
    let name = &field.name;
    let text = spelled(&field.text);
    let (member, text) = match field.kind {
        Kind::Id | Kind::Number => (format!("std::uint64_t {name} = 0"), text),
        Kind::OptionalId => {
            (format!("std::uint64_t {name} = 0"), sentences(&[&text, "0 if there is none."]))
        }
        Kind::Flag => (format!("bool {name} = false"), text),
        Kind::Text => (format!("std::string {name}"), text),
        Kind::Uuid => (format!("Uuid {name}{{}}"), text),
        Kind::Role => (format!("Role {name} = Role::forming"), text),
        Kind::MemberRole => (format!("MemberRole {name} = MemberRole::voter"), text),
        Kind::Leader => (format!("std::optional<Leader> {name}"), text),
        Kind::Code => (format!("Code {name} = Code::ok"), text),
        Kind::Failure => {
            let rest = format!("Else Code::ok. The function `{name}` has it in full.");
            let text = sentences(&[&text, &rest]);
            (format!("Code {name}_code = Code::ok"), text)
        }
        other => unreachable!("no status has a {other:?}: {name}"),
    };
    comment(&text, "  ") + &assigned(&member)
}

fn from_c(structure: &Struct) -> String {
    let (name, raw) = (&structure.name, snake_case(&structure.name));
    let mut out = format!("inline {name} {raw}(const libraft_{raw} &raw) {{\n  {name} status;\n");
    for field in &structure.fields {
        let name = &field.name;
        out += &match field.kind {
            Kind::Flag => format!("  status.{name} = raw.{name} != 0;\n"),
            Kind::Uuid => format!("  status.{name} = uuid(raw.{name});\n"),
            Kind::Role => format!("  status.{name} = static_cast<Role>(raw.{name});\n"),
            Kind::Failure => {
                format!("  status.{name}_code = static_cast<Code>(raw.{name}_code);\n")
            }
            Kind::Leader => format!(
                "  if (raw.{name}_node_id != 0) {{\n    \
                 status.{name} = Leader{{raw.{name}_node_id, raw.{name}_address}};\n  }}\n"
            ),
            _ => format!("  status.{name} = raw.{name};\n"),
        };
    }
    out + "  return status;\n}\n\n"
}

fn events(events: &Events) -> String {
    let mut out =
        comment("What an event is about. A newer library may send others: ignore them.", "");
    out += "enum class EventKind : std::int32_t {\n";
    for kind in &events.kinds {
        out += &comment(&sentences(&[&spelled(&kind.text), &kind.see(events, "`")]), "  ");
        let (here, in_c) = (snake_case(&kind.name), constant_case(&kind.name));
        out += &format!("  {here} = LIBRAFT_EVENT_{in_c},\n");
    }
    out += "};\n\n";
    out += &comment(
        &format!(
            "{} Fields that do not belong to this kind of event are zero.",
            spelled(&events.text)
        ),
        "",
    );
    out += "struct Event {\n  /// What happened.\n  EventKind kind = EventKind::role;\n  \
        /// The group's id.\n  std::uint64_t group_id = 0;\n";
    for field in &events.fields {
        out += &status_member(field);
    }
    out += "};\n\nnamespace detail {\n\ninline Event event(const libraft_event &raw) noexcept {\n  Event event;\n  \
        event.kind = static_cast<EventKind>(raw.kind);\n  event.group_id = raw.group_id;\n";
    for field in &events.fields {
        let name = &field.name;
        out += &match field.kind {
            Kind::Role => format!("  event.{name} = static_cast<Role>(raw.{name});\n"),
            Kind::Code => format!("  event.{name} = static_cast<Code>(raw.{name});\n"),
            _ => format!("  event.{name} = raw.{name};\n"),
        };
    }
    out + "  return event;\n}\n\n}  // namespace detail\n\n"
}
