//! How a value crosses the boundary: as one field or parameter, or as a pointer and a length.

use libraft_generate::Result;
use libraft_generate::model::Type;
use libraft_generate::text::snake_case;

use crate::{frozen, lookup, unlisted};

/// A value as C sees it.
pub struct Crossing {
    pub name: String,
    pub ty: String,
    /// The name of its length, if it has one.
    pub length: Option<String>,
    /// The expression that converts it.
    pub conversion: String,
}

impl Crossing {
    fn new(name: &str, of: &Type, ty: &str, conversion: String) -> Crossing {
        let length = match of {
            Type::Bytes => Some(format!("{name}_len")),
            Type::List(_) => Some(format!("{name}_count")),
            _ => None,
        };
        Crossing { name: field_name(name, of), ty: ty.to_string(), length, conversion }
    }

    /// Declares it, with `before` each name and `pointer` before each type.
    pub fn declared(&self, before: &str, pointer: &str) -> String {
        let length = self.length.iter().map(|it| format!("{before}{it}: {pointer}usize,\n"));
        format!("{before}{}: {pointer}{},\n{}", self.name, self.ty, length.collect::<String>())
    }

    pub fn is_pointer(&self) -> bool {
        self.ty.starts_with('*')
    }
}

pub fn field_name(name: &str, of: &Type) -> String {
    format!("{name}{}", if of.is(&Type::Duration) { "_ms" } else { "" })
}

pub fn struct_name(name: &str) -> Result<String> {
    let row = frozen::STRUCTS.iter().find(|row| row.0 == name).ok_or_else(|| unlisted(name))?;
    Ok(format!("libraft_{}", row.1))
}

pub fn handle_name(class: &str) -> String {
    format!("libraft_{}", snake_case(class))
}

/// The type without its `Option`.
pub fn required(of: &Type) -> &Type {
    match of {
        Type::Optional(inner) => inner,
        _ => of,
    }
}

/// From C to Rust. `owner` is empty for a parameter, and `self.` for a field.
pub fn input(owner: &str, name: &str, of: &Type) -> Result<Crossing> {
    let it = format!("{owner}{}", field_name(name, of));
    let (ty, conversion): (&str, _) = match of {
        Type::Number | Type::Id => ("u64", it),
        Type::Signed => ("i64", it),
        Type::Flag => ("i32", format!("boundary::flag({it}, {name:?})?")),
        Type::Duration => ("u64", format!("boundary::duration({it})")),
        Type::AnyLease => ("u64", format!("crate::calls::AnyLease({it})")),
        Type::Text => ("*const c_char", format!("boundary::text({it}, {name:?})?")),
        Type::Bytes => ("*const c_void", format!("boundary::copy({it}, {it}_len, {name:?})?")),
        Type::Storage => ("*const libraft_storage", format!("storage::get({it})?")),
        Type::KeyRange => ("*const libraft_store_key_range", format!("boundary::read({it})?")),
        Type::Options(of) => {
            let by_hand = lookup(frozen::ENCODED, of).map(|name| format!("libraft_{name}"));
            let name = by_hand.or_else(|_| struct_name(of))?;
            (&format!("*const {name}"), format!("boundary::read_or_default({it})?"))
        }
        Type::List(item) => match &**item {
            Type::Number | Type::Id => {
                ("*const u64", format!("boundary::copy_array({it}, {it}_count, {name:?})?"))
            }
            Type::Class(class) => (
                &format!("*const libraft_{}", lookup(frozen::ENCODED, class)?),
                format!("boundary::read_array({it}, {it}_count)?"),
            ),
            _ => return Err(unsupported(of)),
        },
        // As a pointer and a length, NULL would mean both none and empty.
        Type::Optional(inner) if **inner == Type::Bytes && owner.is_empty() => {
            ("*const libraft_bytes", format!("boundary::read_optional({it})?"))
        }
        Type::Optional(inner) => {
            let inner = input(owner, name, inner)?;
            let conversion = if inner.is_pointer() {
                format!("(!{it}.is_null()).then_some({})", inner.conversion)
            } else {
                format!("Some({})", inner.conversion)
            };
            return Ok(Crossing { conversion, ..inner });
        }
        _ => return Err(unsupported(of)),
    };
    Ok(Crossing::new(name, of, ty, conversion))
}

/// From Rust to C, with the memory of `arena`. `place` is a field, or `*` and a reference.
pub fn output(place: &str, name: &str, of: &Type) -> Result<Crossing> {
    let it = place.trim_start_matches('*');
    let borrowed = if it == place { format!("&{place}") } else { it.to_string() };
    let (ty, conversion): (&str, _) = match of {
        Type::Number | Type::Id => ("u64", place.to_string()),
        Type::Signed => ("i64", place.to_string()),
        Type::Flag => ("i32", format!("i32::from({place})")),
        Type::Duration => ("u64", format!("boundary::milliseconds({place})")),
        Type::Text | Type::Bytes => ("*const c_char", format!("arena.text({borrowed})")),
        Type::Uuid => ("*const c_char", format!("arena.text({it}.to_string())")),
        Type::Error => ("*const libraft_error", format!("arena.error({borrowed})")),
        Type::Enum(of) if struct_name(of).is_err() => ("i32", format!("{place} as i32")),
        Type::Record(of) | Type::Enum(of) => {
            (&format!("*const {}", struct_name(of)?), format!("arena.record({borrowed})"))
        }
        Type::List(item) => match &**item {
            Type::Number | Type::Id => ("*const u64", format!("arena.array({borrowed})")),
            Type::Text => ("*const *const c_char", format!("arena.texts({borrowed})")),
            Type::Bytes => ("*const *const libraft_bytes", format!("arena.records({borrowed})")),
            Type::Record(of) | Type::Enum(of) => (
                &format!("*const *const {}", struct_name(of)?),
                format!("arena.records({borrowed})"),
            ),
            _ => return Err(unsupported(of)),
        },
        Type::Optional(inner) => match output("*it", name, inner)? {
            inner if inner.conversion == "*it" => ("u64", format!("{it}.unwrap_or(0)")),
            inner if inner.is_pointer() && inner.length.is_none() => {
                let conversion =
                    format!("{it}.as_ref().map_or(std::ptr::null(), |it| {})", inner.conversion);
                return Ok(Crossing { conversion, ..inner });
            }
            _ => return Err(unsupported(of)),
        },
        _ => return Err(unsupported(of)),
    };
    Ok(Crossing::new(name, of, ty, conversion))
}

fn unsupported(of: &Type) -> String {
    format!("teach generate-c the type {of:?}")
}
