//! Reads the plain Rust of the core.

use std::collections::HashMap;
use std::fs;
use std::path::Path;

use syn::parse::{Parse, ParseStream};
use syn::punctuated::Punctuated;
use syn::{Attribute, Expr, Fields, File, Ident, ImplItem, Item, Lit, Pat, Token, Type};

use crate::model::{
    Enum, EnumValue, ErrorKind, EventKind, Events, Field, Interface, Kind, Struct, Value,
};
use crate::text::Text;

/// The error text says what is wrong with the source, for the person who changed it.
pub type Result<T> = std::result::Result<T, String>;

/// Reads `core/src/options` and `core/src/types` below `root`.
pub fn read(root: &Path) -> Result<Interface> {
    let options = Source::read(root, "options")?;
    let error = Source::read(root, "error")?;
    let status = Source::read(root, "status")?;
    let event = Source::read(root, "event")?;
    Ok(Interface {
        options: vec![options.structure("NodeOptions")?, options.structure("GroupOptions")?],
        statuses: vec![status.structure("NodeStatus")?, status.structure("GroupStatus")?],
        parts: vec![
            options.structure("InitialMember")?,
            error.structure("Leader")?,
            status.structure("Member")?,
        ],
        enums: vec![status.enumeration("Role")?, status.enumeration("MemberRole")?],
        codes: error.enumeration("Code")?,
        outcomes: error.enumeration("Outcome")?,
        error_kinds: error.error_kinds()?,
        events: event.events()?,
    })
}

/// The path of a source file, from the root of the repository.
pub fn path_of(name: &str) -> String {
    match name {
        "options" => "core/src/options/mod.rs".to_owned(),
        _ => format!("core/src/types/{name}.rs"),
    }
}

/// One file of the core.
struct Source {
    name: String,
    file: File,
    /// Its constants that are numbers.
    constants: HashMap<String, i128>,
}

impl Source {
    fn read(root: &Path, name: &str) -> Result<Source> {
        let path = root.join(path_of(name));
        let text =
            fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        let file =
            syn::parse_file(&text).map_err(|error| format!("{}: {error}", path.display()))?;
        let mut source = Source { name: path_of(name), file, constants: HashMap::new() };
        // A constant may use others that are declared after it, so repeat until no more are found.
        for _ in 0..source.file.items.len() {
            let before = source.constants.len();
            for item in &source.file.items {
                if let Item::Const(constant) = item {
                    if let Some(number) = source.number(&constant.expr) {
                        source.constants.insert(constant.ident.to_string(), number);
                    }
                }
            }
            if source.constants.len() == before {
                break;
            }
        }
        Ok(source)
    }

    fn missing(&self, what: &str) -> String {
        format!("{}: {what}", self.name)
    }

    fn structure(&self, name: &str) -> Result<Struct> {
        let found = self.file.items.iter().find_map(|item| match item {
            Item::Struct(found) if found.ident == name => Some(found),
            _ => None,
        });
        let found = found.ok_or_else(|| self.missing(&format!("there is no struct {name}")))?;
        let defaults = self.defaults(name);
        let ranges = self.ranges(name)?;
        let required = self.required();
        let mut fields = Vec::new();
        for field in &found.fields {
            let field_name = field.ident.as_ref().map(Ident::to_string).unwrap_or_default();
            let place = format!("{name}.{field_name}");
            let kind = self.kind(&field.ty, &place)?;
            let default = defaults.get(&field_name).cloned();
            self.check_default(kind, default.as_ref(), &place)?;
            fields.push(Field {
                text: self.text(&field.attrs, &place)?,
                kind,
                default,
                range: ranges.iter().find(|(of, _)| *of == field_name).map(|(_, range)| *range),
                is_required: required.contains(&field_name),
                name: field_name,
            });
        }
        if let Some((stray, _)) =
            ranges.iter().find(|(of, _)| fields.iter().all(|field| field.name != *of))
        {
            return Err(self.missing(&format!("{name} has a range for {stray}, but no such field")));
        }
        Ok(Struct { name: name.to_string(), text: self.text(&found.attrs, name)?, fields })
    }

    fn enumeration(&self, name: &str) -> Result<Enum> {
        let found = self.found_enum(name)?;
        let mut values = Vec::new();
        for variant in &found.variants {
            let place = format!("{name}::{}", variant.ident);
            values.push(EnumValue {
                name: variant.ident.to_string(),
                number: self.discriminant(variant, &place)?,
                text: self.text(&variant.attrs, &place)?,
            });
        }
        Ok(Enum { name: name.to_string(), text: self.text(&found.attrs, name)?, values })
    }

    fn found_enum(&self, name: &str) -> Result<&syn::ItemEnum> {
        let found = self.file.items.iter().find_map(|item| match item {
            Item::Enum(found) if found.ident == name => Some(found),
            _ => None,
        });
        found.ok_or_else(|| self.missing(&format!("there is no enum {name}")))
    }

    fn discriminant(&self, variant: &syn::Variant, place: &str) -> Result<i32> {
        let number = variant.discriminant.as_ref().and_then(|(_, number)| self.number(number));
        let number = number.and_then(|number| i32::try_from(number).ok());
        number.ok_or_else(|| self.missing(&format!("{place} needs a number: C sees it")))
    }

    /// The variants of `ErrorKind`, each with the codes that `Code::kind` maps to it.
    fn error_kinds(&self) -> Result<Vec<ErrorKind>> {
        let arms = self.match_arms("Code", "kind");
        let arms = arms.ok_or_else(|| self.missing("Code::kind must be a single `match`"))?;
        let failures = self.constant_array("FAILURE_KINDS");
        let failures = failures.ok_or_else(|| self.missing("there is no FAILURE_KINDS"))?;
        let kinds = self.enumeration("ErrorKind")?.values.into_iter().map(|kind| {
            let own = arms.iter().filter(|arm| is_variant(&arm.body, &kind.name));
            let is_failure = failures.iter().any(|failure| is_variant(failure, &kind.name));
            ErrorKind {
                codes: own.flat_map(|arm| variants(&arm.pat)).collect(),
                depends_on_outcome: !is_failure && kind.name != "OutcomeUnknown",
                name: kind.name,
                text: kind.text,
            }
        });
        let kinds: Vec<ErrorKind> = kinds.collect();
        for code in self.enumeration("Code")?.values {
            if !kinds.iter().any(|kind| kind.codes.contains(&code.name)) {
                return Err(self.missing(&format!("Code::kind does not name {}", code.name)));
            }
        }
        Ok(kinds)
    }

    /// The arms of a method whose body is a `match`.
    fn match_arms(&self, owner: &str, method: &str) -> Option<&[syn::Arm]> {
        let mut members = self.file.items.iter().flat_map(|item| match item {
            Item::Impl(block) if is_type(&block.self_ty, owner) => block.items.as_slice(),
            _ => &[],
        });
        members.find_map(|member| match member {
            ImplItem::Fn(found) if found.sig.ident == method => {
                match found.block.stmts.as_slice() {
                    [syn::Stmt::Expr(Expr::Match(body), _)] => Some(body.arms.as_slice()),
                    _ => None,
                }
            }
            _ => None,
        })
    }

    fn events(&self) -> Result<Events> {
        let found = self.found_enum("GroupEvent")?;
        let mut fields = self.event_fields()?;
        let mut kinds = Vec::new();
        for variant in &found.variants {
            let place = format!("GroupEvent::{}", variant.ident);
            let mut own = Vec::new();
            if let Fields::Named(named) = &variant.fields {
                for field in &named.named {
                    let name = field.ident.as_ref().map(Ident::to_string).unwrap_or_default();
                    let position = fields.iter().position(|(known, _, _)| *known == name);
                    let position = position.ok_or_else(|| {
                        self.missing(&format!("EVENT_FIELDS does not have {name} of {place}"))
                    })?;
                    let kind = self.kind(&field.ty, &format!("{place}.{name}"))?;
                    // A field that is optional in one kind is optional in the flat struct.
                    if fields[position].2 != Some(Kind::OptionalId) {
                        fields[position].2 = Some(kind);
                    }
                    own.push((position, kind));
                }
            }
            kinds.push(EventKind {
                name: variant.ident.to_string(),
                number: self.discriminant(variant, &place)?,
                text: self.text(&variant.attrs, &place)?,
                fields: own,
            });
        }
        let mut described = Vec::new();
        for (name, text, kind) in fields {
            let kind =
                kind.ok_or_else(|| self.missing(&format!("no event has {name} of EVENT_FIELDS")))?;
            let text = Text::parse(&text);
            described.push(Field {
                name,
                text,
                kind,
                default: None,
                range: None,
                is_required: false,
            });
        }
        Ok(Events { text: self.text(&found.attrs, "GroupEvent")?, kinds, fields: described })
    }

    /// Names and texts of `EVENT_FIELDS`.
    fn event_fields(&self) -> Result<Vec<(String, String, Option<Kind>)>> {
        let rows = self.constant_array("EVENT_FIELDS");
        let rows = rows.ok_or_else(|| self.missing("there is no EVENT_FIELDS"))?;
        let read = |row: &Expr| match row {
            Expr::Tuple(pair) if pair.elems.len() == 2 => {
                Some((literal_text(&pair.elems[0])?, literal_text(&pair.elems[1])?, None))
            }
            _ => None,
        };
        rows.into_iter()
            .map(read)
            .collect::<Option<Vec<_>>>()
            .ok_or_else(|| self.missing("EVENT_FIELDS must be pairs of a name and a text"))
    }

    /// The names in `REQUIRED`.
    fn required(&self) -> Vec<String> {
        let names = self.constant_array("REQUIRED").unwrap_or_default();
        names.into_iter().filter_map(literal_text).collect()
    }

    /// The elements of `const name: &[...] = &[...]`.
    fn constant_array(&self, name: &str) -> Option<Vec<&Expr>> {
        self.file.items.iter().find_map(|item| match item {
            Item::Const(constant) if constant.ident == name => match &*constant.expr {
                Expr::Reference(reference) => match &*reference.expr {
                    Expr::Array(array) => Some(array.elems.iter().collect()),
                    _ => None,
                },
                _ => None,
            },
            _ => None,
        })
    }

    /// The default of each field, as `impl Default` sets it.
    fn defaults(&self, name: &str) -> HashMap<String, Value> {
        let mut defaults = HashMap::new();
        for item in &self.file.items {
            let Item::Impl(block) = item else { continue };
            let is_default = block.trait_.as_ref().is_some_and(|(_, path, _)| {
                path.segments.last().is_some_and(|segment| segment.ident == "Default")
            });
            if !is_default || !is_type(&block.self_ty, name) {
                continue;
            }
            for member in &block.items {
                let ImplItem::Fn(function) = member else { continue };
                let Some(syn::Stmt::Expr(Expr::Struct(made), _)) = function.block.stmts.last()
                else {
                    continue;
                };
                for field in &made.fields {
                    if let syn::Member::Named(field_name) = &field.member {
                        defaults.insert(field_name.to_string(), self.value(&field.expr));
                    }
                }
            }
        }
        defaults
    }

    fn value(&self, expression: &Expr) -> Value {
        if let Some(number) = self.number(expression) {
            return Value::Number(number as i64);
        }
        match expression {
            Expr::Lit(literal) => match &literal.lit {
                Lit::Bool(flag) => Value::Flag(flag.value),
                Lit::Str(text) => Value::Text(text.value()),
                _ => Value::Nothing,
            },
            // "...".to_string()
            Expr::MethodCall(call) => self.value(&call.receiver),
            _ => Value::Nothing,
        }
    }

    /// Returns an error if some language cannot support the default of an option.
    fn check_default(&self, kind: Kind, default: Option<&Value>, place: &str) -> Result<()> {
        let why = match (kind, default) {
            (_, None) => return Ok(()),
            (Kind::Flag, Some(Value::Flag(true))) => {
                "is yes by default: name it so that no is, since that is what older programs in C say"
            }
            (Kind::Id, Some(default)) if *default != Value::Number(0) => {
                "is an id with a default: an id is chosen by the user"
            }
            (Kind::Number | Kind::SignedNumber | Kind::Flag, Some(Value::Nothing)) => {
                "has a default that is not made of literals and constants of its file"
            }
            _ => return Ok(()),
        };
        Err(self.missing(&format!("{place} {why}")))
    }

    /// The ranges in `ranges!(name { ... })`.
    fn ranges(&self, name: &str) -> Result<Vec<(String, (u64, u64))>> {
        for item in &self.file.items {
            let Item::Macro(found) = item else { continue };
            if !found.mac.path.is_ident("ranges") {
                continue;
            }
            let table: Ranges = found
                .mac
                .parse_body()
                .map_err(|error| self.missing(&format!("ranges!: {error}")))?;
            if table.of == name {
                return table.rows.iter().map(|row| self.range(name, row)).collect();
            }
        }
        Ok(Vec::new())
    }

    fn range(&self, of: &str, row: &RangeRow) -> Result<(String, (u64, u64))> {
        let bounds = match &row.range {
            Expr::Range(range) => match (&range.start, &range.end) {
                (Some(start), Some(end)) => self.number(start).zip(self.number(end)),
                _ => None,
            },
            _ => None,
        };
        let (min, max) = bounds
            .ok_or_else(|| self.missing(&format!("the range of {of}.{} is no range", row.name)))?;
        Ok((row.name.to_string(), (min as u64, max as u64)))
    }

    /// A number that is made of literals, constants of the file, and the usual operators.
    fn number(&self, expression: &Expr) -> Option<i128> {
        match expression {
            Expr::Lit(literal) => match &literal.lit {
                Lit::Int(number) => number.base10_parse().ok(),
                _ => None,
            },
            Expr::Paren(inner) => self.number(&inner.expr),
            Expr::Unary(unary) => match unary.op {
                syn::UnOp::Neg(_) => self.number(&unary.expr).map(|number| -number),
                _ => None,
            },
            Expr::Path(path) => self.constants.get(&path.path.get_ident()?.to_string()).copied(),
            Expr::Binary(binary) => {
                let (left, right) = (self.number(&binary.left)?, self.number(&binary.right)?);
                match binary.op {
                    syn::BinOp::Add(_) => left.checked_add(right),
                    syn::BinOp::Sub(_) => left.checked_sub(right),
                    syn::BinOp::Mul(_) => left.checked_mul(right),
                    syn::BinOp::Shl(_) => left.checked_shl(u32::try_from(right).ok()?),
                    _ => None,
                }
            }
            _ => None,
        }
    }

    fn kind(&self, ty: &Type, place: &str) -> Result<Kind> {
        let written = written(ty);
        Ok(match written.as_str() {
            "NodeId" | "GroupId" | "RawRaftId" | "Index" | "Term" => Kind::Id,
            "Option<NodeId>" => Kind::OptionalId,
            "u64" => Kind::Number,
            "i64" => Kind::SignedNumber,
            "bool" => Kind::Flag,
            "String" => Kind::Text,
            "Vec<String>" => Kind::Texts,
            "PathBuf" => Kind::Path,
            "Option<PathBuf>" => Kind::OptionalPath,
            "Uuid" => Kind::Uuid,
            "Role" => Kind::Role,
            "MemberRole" => Kind::MemberRole,
            "Option<Leader>" => Kind::Leader,
            "Option<Error>" => Kind::Failure,
            "Code" => Kind::Code,
            "Vec<InitialMember>" => Kind::InitialMembers,
            "Option<Arc<dyn Storage>>" => Kind::Storage,
            "Option<Arc<dyn CheckpointStore>>" => Kind::CheckpointStore,
            "Option<Arc<dyn Connector>>" => Kind::Connector,
            _ => {
                let message = format!("{place} is a {written}, which `Kind` does not know");
                return Err(self.missing(&message));
            }
        })
    }

    /// The doc comment as one line. Everything that programs see must have one.
    fn text(&self, attributes: &[Attribute], place: &str) -> Result<Text> {
        let mut comment = String::new();
        for attribute in attributes.iter().filter(|attribute| attribute.path().is_ident("doc")) {
            if let syn::Meta::NameValue(pair) = &attribute.meta {
                if let Some(line) = literal_text(&pair.value) {
                    comment.push_str(line.trim());
                    comment.push(' ');
                }
            }
        }
        match comment.trim() {
            "" => Err(self.missing(&format!("{place} has no doc comment: editors show it"))),
            comment => Ok(Text::parse(comment)),
        }
    }
}

/// `NodeOptions { tick_ms: 1..=60_000, ... }`.
struct Ranges {
    of: Ident,
    rows: Punctuated<RangeRow, Token![,]>,
}

struct RangeRow {
    name: Ident,
    range: Expr,
}

impl Parse for Ranges {
    fn parse(input: ParseStream) -> syn::Result<Ranges> {
        let of = input.parse()?;
        let rows;
        syn::braced!(rows in input);
        Ok(Ranges { of, rows: Punctuated::parse_terminated(&rows)? })
    }
}

impl Parse for RangeRow {
    fn parse(input: ParseStream) -> syn::Result<RangeRow> {
        let name = input.parse()?;
        input.parse::<Token![:]>()?;
        Ok(RangeRow { name, range: input.parse()? })
    }
}

fn literal_text(expression: &Expr) -> Option<String> {
    match expression {
        Expr::Lit(literal) => match &literal.lit {
            Lit::Str(text) => Some(text.value()),
            _ => None,
        },
        _ => None,
    }
}

/// Whether an expression is the variant `name` of an enum, with or without braces around it.
fn is_variant(expression: &Expr, name: &str) -> bool {
    match expression {
        Expr::Path(path) => path.path.segments.last().is_some_and(|last| last.ident == name),
        Expr::Block(block) => {
            matches!(&block.block.stmts[..], [syn::Stmt::Expr(inner, _)] if is_variant(inner, name))
        }
        _ => false,
    }
}

/// The variants that a pattern such as `Code::Busy | Code::Timeout` names.
fn variants(pattern: &Pat) -> Vec<String> {
    match pattern {
        Pat::Or(alternatives) => alternatives.cases.iter().flat_map(variants).collect(),
        Pat::Path(path) => {
            Vec::from_iter(path.path.segments.last().map(|last| last.ident.to_string()))
        }
        _ => Vec::new(),
    }
}

fn is_type(ty: &Type, name: &str) -> bool {
    written(ty) == name
}

/// A type as it is written, without spaces.
fn written(ty: &Type) -> String {
    if let Type::TraitObject(object) = ty {
        let bounds = object.bounds.iter().filter_map(|bound| match bound {
            syn::TypeParamBound::Trait(bound) => bound.path.segments.last(),
            _ => None,
        });
        let names: Vec<String> = bounds.map(|segment| segment.ident.to_string()).collect();
        return format!("dyn {}", names.join("+"));
    }
    let Type::Path(path) = ty else { return "type that is no path".to_string() };
    let Some(last) = path.path.segments.last() else { return String::new() };
    let mut text = last.ident.to_string();
    if let syn::PathArguments::AngleBracketed(arguments) = &last.arguments {
        let inner = arguments.args.iter().map(|argument| match argument {
            syn::GenericArgument::Type(ty) => written(ty),
            _ => String::new(),
        });
        text = format!("{text}<{}>", inner.collect::<Vec<_>>().join(","));
    }
    text
}
