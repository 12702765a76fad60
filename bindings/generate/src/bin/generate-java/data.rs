//! Options, records, enums and exceptions.

use libraft_generate::Written;
use libraft_generate::model::{Enum, ErrorKind, Field, Interface, Part, Struct, Type, Variant};
use libraft_generate::text::{Text, constant_case, exception_text, sentences, wrap_hanging};

use crate::syntax::{Java, block, comment, file, list, name, spelled};
use crate::types;

/// A builder. Its constructor takes the required options.
pub fn options(of: &Struct) -> String {
    let class = &of.name;
    let has_type = |it: &&Field| !it.ty.is(&Type::Connector) && !it.ty.is(&Type::NativeOnly);
    let (required, optional): (Vec<_>, Vec<_>) =
        of.fields.iter().filter(has_type).partition(|it| it.is_required);
    let tags: Vec<_> = required.iter().copied().map(tag).collect();
    let declared: Vec<_> = required.iter().copied().map(declaration).collect();
    let set = |field: &&Field| format!("set(\"{0}\", {0});\n", name(&field.name));
    let body: String = required.iter().map(set).collect();
    let constructor = block(&list(&format!("public {class}"), &declared), &body);
    let mut members = vec![comment("Begins with the defaults.", &tags) + &constructor];
    for field in optional {
        members.extend([true, false].map(|as_text| setter(class, field, as_text)));
    }
    members.dedup();
    let head = format!("public final class {class} extends Options");
    comment(&summary(of), &[]) + &block(&head, &members.join("\n"))
}

fn setter(class: &str, field: &Field, as_text: bool) -> String {
    let option = name(&field.name);
    let (signature, mut tags, statement) = if field.ty == Type::InitialMembers {
        let tags = ["@param nodeId the id of one more member", "@param address its address"];
        let signature = "initialMember(long nodeId, String address)".to_string();
        (
            signature,
            tags.map(String::from).to_vec(),
            format!("addMember({option:?}, nodeId, address)"),
        )
    } else {
        let ty = types::parameter(types::of_field(field), as_text);
        let limits = spelled(&Text::parse(&field.limits(["false", "true"])));
        let (verb, note) = if ty.ends_with("...") {
            ("add", "added to those of earlier calls")
        } else if field.ty.is(&Type::AnyLease) {
            ("set", "the id of a lease")
        } else if limits.is_empty() {
            ("set", "the value")
        } else {
            ("set", limits.as_str())
        };
        let tags = vec![format!("@param {option} {note}")];
        (format!("{option}({ty} {option})"), tags, format!("{verb}({option:?}, {option})"))
    };
    tags.push("@return this".to_string());
    comment(&spelled(&field.text), &tags)
        + &block(&format!("public {class} {signature}"), &format!("{statement};\nreturn this;"))
}

pub fn record(of: &Struct) -> String {
    let class = &of.name;
    let read =
        format!("in.readRecord();\n{}", construction(&format!("return new {class}"), &of.fields));
    let mut members = vec![block(&format!("static {class} read(ValueReader in)"), &read)];
    for field in of.fields.iter().filter(|it| it.ty == Type::Bytes).map(|it| name(&it.name)) {
        let text = comment(&format!("The {field} as text."), &["@return decoded as UTF-8".into()]);
        let body = format!("return new String({field}, StandardCharsets.UTF_8);");
        members.push(text + &block(&format!("public String {field}Text()"), &body));
    }
    if members.len() > 1 {
        members.extend(by_content(of));
    }
    let head = record_head(&summary(of), &format!("public record {class}"), &of.fields);
    block(&head, &members.join("\n"))
}

/// A record would compare and print its arrays by identity.
fn by_content(Struct { name: class, fields, .. }: &Struct) -> [String; 4] {
    let names: Vec<_> = fields.iter().map(|it| name(&it.name)).collect();
    let public = |head: &str, value: &str| {
        block(&format!("@Override\npublic {head}"), &format!("return {value};"))
    };
    let equal = format!("other instanceof {class} it && Arrays.deepEquals(fields(), it.fields())");
    [
        public("boolean equals(Object other)", &equal),
        public("int hashCode()", "Arrays.deepHashCode(fields())"),
        public("String toString()", "Bytes.describe(this, fields())"),
        block(
            "private Object[] fields()",
            &format!("return new Object[] {{{}}};", names.join(", ")),
        ),
    ]
}

pub fn enumeration(interface: &Interface, of: &Enum) -> Written {
    let class = types::result(&Type::Enum(of.name.clone()));
    let body = if of.has_fields() { sealed(of) } else { constants(interface, of, &class) };
    file(&class, &(comment(&spelled(&of.text), &[]) + &body))
}

fn constants(interface: &Interface, of: &Enum, class: &str) -> String {
    let variants = of.variants.iter();
    let constant = |it: &Variant| {
        format!("{}{}({})", comment(&spelled(&it.text), &[]), constant_case(&it.name), it.number)
    };
    let number = comment("The same in every language.", &["@return its number".to_string()]);
    let mut members = vec![
        variants.map(constant).collect::<Vec<_>>().join(",\n") + ";\n",
        "private final int number;\n".to_string(),
        block(&format!("{class}(int number)"), "this.number = number;"),
        number + &block("public int number()", "return number;"),
    ];
    if of.name == "Code" {
        let cases: String = interface.error_kinds.iter().map(exception_case).collect();
        members.push(block(
            "LibraftException exception(ErrorDetails details)",
            &switch("this", &cases),
        ));
    }
    block(&format!("public enum {class}"), &members.join("\n"))
}

/// An interface with a record for each variant.
fn sealed(Enum { name: class, variants, .. }: &Enum) -> String {
    let record = |it: &Variant| {
        // A variant hides the type of the same name.
        let head = record_head(&spelled(&it.text), &format!("record {}", it.name), &it.fields)
            .replace(&format!("({} ", it.name), &format!("(io.libraft.{} ", it.name));
        block(&format!("{head}\n        implements {class}"), "")
    };
    let records: Vec<_> = variants.iter().map(record).collect();
    block(&format!("public sealed interface {class}"), &records.join("\n"))
}

/// Reads all enums. The methods of a sealed interface itself would have to be public.
pub fn variants(interface: &Interface) -> String {
    let mut members = vec![block("private Variants()", "")];
    for Enum { name, variants, .. } in interface.enums.iter().filter(|it| it.has_fields()) {
        let case = |it: &Variant| {
            construction(&format!("case {} -> new {name}.{}", it.number, it.name), &it.fields)
        };
        let cases = variants.iter().map(case).collect::<String>()
            + "default -> throw new AssertionError(\"an unknown variant\");";
        let head = format!("static {name} read{name}(ValueReader in)");
        members.push(block(&head, &switch("in.readRecord()", &cases)));
    }
    for of in interface.enums.iter().filter(|it| !it.has_fields()) {
        let name = types::result(&Type::Enum(of.name.clone()));
        let body = format!("return in.readConstant({name}.values(), {name}::number);");
        members.push(block(&format!("static {name} read{name}(ValueReader in)"), &body));
    }
    comment("Reads enums and sealed interfaces.", &[])
        + &block("final class Variants", &members.join("\n"))
}

pub fn exception(kind: &ErrorKind) -> Written {
    let class = format!("{}Exception", kind.name);
    let constructor = block(&format!("{class}(ErrorDetails details)"), "super(details);");
    let body = format!("private static final long serialVersionUID = 1L;\n\n{constructor}");
    let head = format!("public final class {class} extends LibraftException");
    file(&class, &(comment(&exception_text(kind, &Java), &[]) + &block(&head, &body)))
}

fn exception_case(kind: &ErrorKind) -> String {
    let codes: Vec<_> = kind.codes.iter().map(|code| constant_case(code)).collect();
    let labels = wrap_hanging(&format!("case {} ->", codes.join(", ")), ["", "        "], 88);
    let unknown = "details.outcome() == Outcome.UNKNOWN
                ? new OutcomeUnknownException(details)
                : ";
    let condition = if kind.depends_on_outcome { unknown } else { "" };
    format!("{labels}        {condition}new {}Exception(details);\n", kind.name)
}

fn switch(value: &str, cases: &str) -> String {
    block(&format!("return switch ({value})"), cases).trim_end().to_string() + ";"
}

fn record_head(text: &str, start: &str, fields: &[Field]) -> String {
    let (tags, declared): (Vec<_>, Vec<_>) =
        fields.iter().map(|it| (tag(it), declaration(it))).unzip();
    comment(text, &tags) + &list(start, &declared)
}

fn construction(start: &str, fields: &[Field]) -> String {
    let reads: Vec<_> = fields.iter().map(|it| types::read(types::of_field(it), "in")).collect();
    list(start, &reads) + ";\n"
}

fn summary(of: &Struct) -> String {
    let warning = "Experimental: this may change in any release.";
    sentences(&[&spelled(&of.text), if of.part == Part::Experimental { warning } else { "" }])
}

fn declaration(field: &Field) -> String {
    format!("{} {}", types::result(types::of_field(field)), name(&field.name))
}

fn tag(field: &Field) -> String {
    format!("@param {} {}", name(&field.name), spelled(&field.text))
}
