//! The types of Java, and how `ValueReader.java` reads them.

use libraft_generate::model::{Field, Type};

/// The type of a field, with milliseconds as a duration.
pub fn of_field(field: &Field) -> &Type {
    if field.is_milliseconds() { &Type::Duration } else { &field.ty }
}

/// The type of a result.
pub fn result(of: &Type) -> String {
    match of {
        Type::Nothing => "void",
        Type::Flag => "boolean",
        Type::Number | Type::Id | Type::Signed | Type::AnyLease => "long",
        Type::Duration => "Duration",
        Type::Text => "String",
        Type::Bytes => "byte[]",
        Type::Path => "Path",
        Type::Uuid => "UUID",
        Type::Error => "LibraftException",
        Type::KeyRange => "KeyRange",
        Type::QueryPosition => "QueryAnswer",
        Type::Relation => "Relation",
        Type::Storage => "Storage",
        Type::Enum(name) if name == "Code" => "ErrorCode",
        Type::Class(name) | Type::Options(name) | Type::Record(name) | Type::Enum(name) => name,
        Type::Optional(inner) => return format!("Optional<{}>", boxed(inner)),
        Type::List(item) => return format!("List<{}>", boxed(item)),
        other => unreachable!("Java has no type for {other:?}"),
    }
    .to_string()
}

pub fn boxed(of: &Type) -> String {
    match result(of).as_str() {
        "void" => "Void",
        "boolean" => "Boolean",
        "long" => "Long",
        other => other,
    }
    .to_string()
}

/// The type of a parameter. An optional one is left out by an overload.
pub fn parameter(of: &Type, as_text: bool) -> String {
    match of {
        Type::Optional(inner) => parameter(inner, as_text),
        Type::Bytes | Type::Storage if as_text => "String".to_string(),
        Type::List(item) if matches!(**item, Type::Class(_)) => result(item) + "...",
        other => result(other),
    }
}

/// An expression that reads a value from `reader`.
pub fn read(of: &Type, reader: &str) -> String {
    let nested = |inner| function(inner, if reader == "in" { "item" } else { "inner" });
    match of {
        Type::Optional(inner) => format!("{reader}.readOptional({})", nested(inner)),
        Type::List(item) => format!("{reader}.readList({})", nested(item)),
        Type::Enum(_) => format!("Variants.read{}({reader})", result(of)),
        Type::Class(_) | Type::Record(_) | Type::Error => {
            format!("{}.read({reader})", result(of))
        }
        Type::Bytes => format!("{reader}.readBytes()"),
        _ => format!("{reader}.read{}()", boxed(of)),
    }
}

/// The same, as a function.
pub fn function(of: &Type, reader: &str) -> String {
    let expression = read(of, reader);
    if let Some(method) = expression.strip_suffix("()") {
        return method.replacen(&format!("{reader}."), "ValueReader::", 1);
    }
    match expression.strip_suffix(&format!("({reader})")) {
        Some(method) => method.replace('.', "::"),
        None => format!("{reader} -> {expression}"),
    }
}
