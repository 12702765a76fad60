//! Reads the plain Rust of the calls, and of the types that they use.

use std::collections::HashMap;
use std::fs;
use std::path::Path;

use syn::parse::{Parse, ParseStream};
use syn::punctuated::Punctuated;
use syn::{Attribute, Expr, Fields, File, FnArg, Ident, ImplItem, Item, Lit, Pat, Token};
use syn::{ReturnType, Signature, Visibility};

use crate::model::{
    Call, Class, Enum, ErrorKind, Field, Interface, Part, Struct, Type, Value, Variant,
};
use crate::text::Text;

/// The error text says what is wrong with the source, for the person who changed it.
pub type Result<T> = std::result::Result<T, String>;

const CALLS: &str = "crate::calls";

/// The files to read, each with the module that exports its types. Of two types with one name, the
/// first counts.
const SOURCES: &[(&str, &str, Part)] = &[
    ("bindings/shared/src/calls/runtime.rs", CALLS, Part::Core),
    ("bindings/shared/src/calls/node.rs", CALLS, Part::Core),
    ("bindings/shared/src/calls/group.rs", CALLS, Part::Core),
    ("bindings/shared/src/calls/client.rs", CALLS, Part::Core),
    ("bindings/shared/src/calls/query.rs", CALLS, Part::Core),
    ("bindings/shared/src/calls/backup.rs", CALLS, Part::Core),
    ("bindings/shared/src/calls/store.rs", CALLS, Part::Store),
    ("bindings/shared/src/calls/txn.rs", CALLS, Part::Store),
    ("bindings/shared/src/calls/lease.rs", CALLS, Part::Store),
    ("bindings/shared/src/calls/catalog.rs", CALLS, Part::Experimental),
    ("bindings/shared/src/calls/testing.rs", CALLS, Part::Core),
    ("core/src/options/mod.rs", "libraft", Part::Core),
    ("core/src/types/error.rs", "libraft", Part::Core),
    ("core/src/types/event.rs", "libraft", Part::Core),
    ("core/src/types/problem.rs", "libraft", Part::Core),
    ("core/src/types/proposal.rs", "libraft", Part::Core),
    ("core/src/types/query.rs", "libraft", Part::Core),
    ("core/src/types/status.rs", "libraft", Part::Core),
    ("core/src/backup/mod.rs", "libraft::backup", Part::Core),
    ("core/src/store/item.rs", "libraft::store", Part::Store),
    ("core/src/store/lock.rs", "libraft::store", Part::Store),
    ("core/src/store/status.rs", "libraft::store", Part::Store),
    ("core/src/catalog/group.rs", "libraft::catalog", Part::Experimental),
];

pub fn read(root: &Path) -> Result<Interface> {
    let sources: Result<Vec<_>> = SOURCES.iter().map(|it| Source::read(root, *it)).collect();
    let mut reader = Reader { sources: &sources?, interface: Interface::default() };
    for source in reader.sources.iter().filter(|source| source.module == CALLS) {
        reader.calls(source)?;
    }
    reader.resolve("Outcome", Direction::Out)?;
    let (source, Item::Enum(kinds)) = reader.find("ErrorKind")? else {
        return Err("ErrorKind must be an enum".into());
    };
    let kinds = reader.enumeration(source, kinds)?;
    let error_kinds = source.error_kinds(kinds, reader.interface.enumeration("Code"))?;
    Ok(Interface { error_kinds, ..reader.interface })
}

/// Whether a type is that of an argument, or of a result.
#[derive(Clone, Copy, PartialEq)]
enum Direction {
    In,
    Out,
}

/// Adds each type to the interface when a call first uses it.
struct Reader<'a> {
    sources: &'a [Source],
    interface: Interface,
}

impl<'a> Reader<'a> {
    fn calls(&mut self, source: &Source) -> Result<()> {
        for item in &source.file.items {
            match item {
                Item::Fn(function) if is_public(&function.vis) => {
                    let call = self.call(source, "", &function.sig, &function.attrs)?;
                    self.interface.functions.push(call);
                }
                Item::Struct(found) if !source.methods(&found.ident).is_empty() => {
                    let name = found.ident.to_string();
                    let methods = source.methods(&found.ident).into_iter();
                    let calls = methods.map(|it| self.call(source, &name, &it.sig, &it.attrs));
                    let class = Class {
                        calls: calls.collect::<Result<_>>()?,
                        text: source.text(&found.attrs, &name)?,
                        part: source.part,
                        is_encoded: matches!(found.fields, Fields::Unnamed(_)),
                        name,
                    };
                    self.interface.classes.push(class);
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn call(
        &mut self,
        source: &Source,
        class: &str,
        signature: &Signature,
        attributes: &[Attribute],
    ) -> Result<Call> {
        let name = signature.ident.to_string();
        let mut parameters = Vec::new();
        let mut is_required = false;
        for input in signature.inputs.iter().rev() {
            let FnArg::Typed(input) = input else { continue };
            let Pat::Ident(pattern) = &*input.pat else {
                return Err(source.missing(&format!("each parameter of {name} needs a name")));
            };
            let ty = self.resolve(&written(&input.ty), Direction::In)?;
            is_required |= match &ty {
                Type::Options(of) => {
                    self.interface.structure(of).fields.iter().any(|it| it.is_required)
                }
                other => !matches!(other, Type::Optional(_)),
            };
            let name = pattern.ident.to_string();
            parameters.insert(
                0,
                Field { name, text: Text::default(), ty, default: None, range: None, is_required },
            );
        }
        let result = match &signature.output {
            ReturnType::Type(_, result) => written(result),
            ReturnType::Default => "()".to_string(),
        };
        let later = inside(&result, "Pending");
        let fallible = inside(&result, "Result");
        Ok(Call {
            class: class.to_string(),
            text: source.text(attributes, &name)?,
            name,
            is_method: signature.receiver().is_some(),
            parameters,
            result: self.resolve(later.or(fallible).unwrap_or(&result), Direction::Out)?,
            takes_time: later.is_some(),
            may_fail: fallible.is_some(),
            is_property: has_mark(attributes, "property"),
            is_hidden: has_mark(attributes, "hidden"),
        })
    }

    fn resolve(&mut self, written: &str, direction: Direction) -> Result<Type> {
        Ok(match written {
            "()" => Type::Nothing,
            "bool" => Type::Flag,
            "u64" => Type::Number,
            "NodeId" | "GroupId" | "RawRaftId" | "LeaseId" => Type::Id,
            "Index" | "Term" | "Revision" => Type::Id,
            "i64" => Type::Signed,
            "Duration" => Type::Duration,
            "String" => Type::Text,
            "Bytes" => Type::Bytes,
            "PathBuf" => Type::Path,
            "Uuid" => Type::Uuid,
            "Error" => Type::Error,
            // Each language has this class by hand, for the hot path.
            "Completion" => Type::Class(written.to_string()),
            "KeyRange" => Type::KeyRange,
            "Relation" => Type::Relation,
            "QueryPosition" => Type::QueryPosition,
            "AnyLease" => Type::AnyLease,
            "Vec<InitialMember>" => Type::InitialMembers,
            "Storage" | "Arc<dyn Storage>" => Type::Storage,
            "Arc<dyn CheckpointStore>" | "LogFileSystem" => Type::NativeOnly,
            "Arc<dyn Connector>" => Type::Connector,
            "StoreOptions" | "ClusterOptions" => Type::MixedOptions,
            _ => match (inside(written, "Option"), inside(written, "Vec")) {
                (Some(inner), _) => Type::Optional(self.resolve(inner, direction)?.into()),
                (_, Some(item)) => Type::List(self.resolve(item, direction)?.into()),
                _ => self.declared(written.to_string(), direction)?,
            },
        })
    }

    fn declared(&mut self, name: String, direction: Direction) -> Result<Type> {
        match self.find(&name)? {
            (source, Item::Enum(found)) if direction == Direction::Out => {
                let found = self.enumeration(source, found)?;
                if self.interface.enums.iter().all(|known| known.name != name) {
                    self.interface.enums.push(found);
                }
                Ok(Type::Enum(name))
            }
            (source, Item::Struct(found)) if source.methods(&found.ident).is_empty() => {
                let fields = self.fields(source, &name, &found.fields, direction)?;
                let (list, ty) = match direction {
                    Direction::In => (&mut self.interface.options, Type::Options(name.clone())),
                    Direction::Out => (&mut self.interface.records, Type::Record(name.clone())),
                };
                if list.iter().all(|known| known.name != name) {
                    let text = source.text(&found.attrs, &name)?;
                    let path = source.path(&name);
                    list.push(Struct { name, path, text, part: source.part, fields });
                }
                Ok(ty)
            }
            (_, Item::Struct(_)) => Ok(Type::Class(name)),
            (source, _) => Err(source.missing(&format!("the enum {name} cannot be an argument"))),
        }
    }

    fn find(&self, name: &str) -> Result<(&'a Source, &'a Item)> {
        let mut items =
            self.sources.iter().flat_map(|it| it.file.items.iter().map(move |item| (it, item)));
        let found = items.find(|(_, item)| match item {
            Item::Struct(found) => found.ident == name,
            Item::Enum(found) => found.ident == name,
            _ => false,
        });
        found.ok_or_else(|| format!("no file of SOURCES declares the type {name}"))
    }

    fn enumeration(&mut self, source: &Source, found: &syn::ItemEnum) -> Result<Enum> {
        let name = found.ident.to_string();
        let mut variants = Vec::new();
        for variant in &found.variants {
            let place = format!("{name}::{}", variant.ident);
            variants.push(Variant {
                name: variant.ident.to_string(),
                number: source.discriminant(variant, &place)?,
                text: source.text(&variant.attrs, &place)?,
                attributes: variant.attrs.iter().filter_map(name_and_value).collect(),
                fields: self.fields(source, &place, &variant.fields, Direction::Out)?,
            });
        }
        let text = source.text(&found.attrs, &name)?;
        let path = source.path(&name);
        Ok(Enum { name, path, text, part: source.part, variants })
    }

    fn fields(
        &mut self,
        source: &Source,
        owner: &str,
        fields: &Fields,
        direction: Direction,
    ) -> Result<Vec<Field>> {
        let defaults = source.defaults(owner);
        let ranges = source.ranges(owner)?;
        let read = |field: &syn::Field| {
            let name = field.ident.as_ref().map(Ident::to_string).unwrap_or_default();
            let own_text = source.text(&field.attrs, &format!("{owner}.{name}"));
            Ok(Field {
                text: own_text.or_else(|missing| source.common_text(&name).ok_or(missing))?,
                ty: self.resolve(&written(&field.ty), direction)?,
                default: defaults.get(&name).cloned(),
                range: ranges.iter().find(|(of, _)| *of == name).map(|(_, range)| *range),
                is_required: direction == Direction::In && source.required().contains(&name),
                name,
            })
        };
        fields.iter().map(read).collect()
    }
}

/// One file.
struct Source {
    name: &'static str,
    module: &'static str,
    part: Part,
    file: File,
    /// Its constants that are numbers.
    constants: HashMap<String, i128>,
}

impl Source {
    fn read(
        root: &Path,
        (name, module, part): (&'static str, &'static str, Part),
    ) -> Result<Source> {
        let path = root.join(name);
        let text =
            fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        let mut file =
            syn::parse_file(&text).map_err(|error| format!("{}: {error}", path.display()))?;
        // The table of the problems is an enum inside a macro.
        for item in &mut file.items {
            let Item::Macro(found) = item else { continue };
            if let Ok(table) = found.mac.parse_body() {
                *item = Item::Enum(table);
            }
        }
        let mut source = Source { name, module, part, file, constants: HashMap::new() };
        // A constant may use others that are declared after it, so repeat until no more are found.
        for _ in 0..source.file.items.len() {
            let before = source.constants.len();
            for item in &source.file.items {
                if let Item::Const(constant) = item
                    && let Some(number) = source.number(&constant.expr)
                {
                    source.constants.insert(constant.ident.to_string(), number);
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

    fn path(&self, name: &str) -> String {
        format!("{}::{name}", self.module)
    }

    /// The calls of a class. Any other type has none.
    fn methods(&self, class: &Ident) -> Vec<&syn::ImplItemFn> {
        let members = self.file.items.iter().flat_map(|item| match item {
            Item::Impl(block) if has_mark(&block.attrs, "hidden") || self.module != CALLS => &[],
            Item::Impl(block) if *class == written(&block.self_ty) => block.items.as_slice(),
            _ => &[],
        });
        let methods = members.filter_map(|member| match member {
            ImplItem::Fn(method) if is_public(&method.vis) => Some(method),
            _ => None,
        });
        methods.collect()
    }

    fn discriminant(&self, variant: &syn::Variant, place: &str) -> Result<i32> {
        let number = variant.discriminant.as_ref().and_then(|(_, number)| self.number(number));
        let number = number.and_then(|number| i32::try_from(number).ok());
        number.ok_or_else(|| self.missing(&format!("{place} needs a number: C sees it")))
    }

    /// The variants of `ErrorKind`, each with the codes that `Code::kind` maps to it.
    fn error_kinds(&self, kinds: Enum, codes: &Enum) -> Result<Vec<ErrorKind>> {
        let arms = self.match_arms("Code", "kind");
        let arms = arms.ok_or_else(|| self.missing("Code::kind must be a single `match`"))?;
        let failures = self.constant_array("FAILURE_KINDS");
        let failures = failures.ok_or_else(|| self.missing("there is no FAILURE_KINDS"))?;
        let kinds = kinds.variants.into_iter().map(|kind| {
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
        for code in &codes.variants {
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

    /// The text of a field that several variants share, from `EVENT_FIELDS`.
    fn common_text(&self, name: &str) -> Option<Text> {
        self.constant_array("EVENT_FIELDS")?.into_iter().find_map(|row| match row {
            Expr::Tuple(pair) if literal_text(pair.elems.first()?)? == name => {
                Some(Text::parse(&literal_text(pair.elems.last()?)?))
            }
            _ => None,
        })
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
            let is_default = block.trait_.as_ref().is_some_and(|(path, _)| {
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
                let left = self.number(&binary.left)?;
                let right = self.number(&binary.right)?;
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

    /// The doc comment. Everything that programs see must have one.
    fn text(&self, attributes: &[Attribute], place: &str) -> Result<Text> {
        let mut comment = String::new();
        for attribute in attributes.iter().filter(|attribute| attribute.path().is_ident("doc")) {
            if let syn::Meta::NameValue(pair) = &attribute.meta
                && let Some(line) = literal_text(&pair.value)
            {
                comment.push_str(line.trim());
                comment.push(if line.is_empty() { '\n' } else { ' ' });
            }
        }
        match comment.trim() {
            "" => Err(self.missing(&format!("{place} has no doc comment: editors show it"))),
            comment => Ok(Text::parse(&comment.replace(" \n", "\n\n"))),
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

fn name_and_value(attribute: &Attribute) -> Option<(String, String)> {
    let value = match &attribute.meta {
        syn::Meta::NameValue(pair) => literal_text(&pair.value)?,
        syn::Meta::List(list) => list.tokens.to_string(),
        syn::Meta::Path(_) => return None,
    };
    Some((attribute.path().get_ident()?.to_string(), value))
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

fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

/// Whether there is a `#[doc(...)]` with this word.
fn has_mark(attributes: &[Attribute], word: &str) -> bool {
    let mut lists = attributes.iter().filter_map(|attribute| attribute.meta.require_list().ok());
    lists.any(|list| list.path.is_ident("doc") && list.tokens.to_string().contains(word))
}

/// The `T` of `generic<T>`.
fn inside<'a>(written: &'a str, generic: &str) -> Option<&'a str> {
    written.strip_prefix(generic)?.strip_prefix('<')?.strip_suffix('>')
}

fn is_type(ty: &syn::Type, name: &str) -> bool {
    written(ty) == name
}

/// A type as it is written, without spaces.
fn written(ty: &syn::Type) -> String {
    if let syn::Type::TraitObject(object) = ty {
        let bounds = object.bounds.iter().filter_map(|bound| match bound {
            syn::TypeParamBound::Trait(bound) => bound.path.segments.last(),
            _ => None,
        });
        let names: Vec<String> = bounds.map(|segment| segment.ident.to_string()).collect();
        return format!("dyn {}", names.join("+"));
    }
    let syn::Type::Path(path) = ty else { return "()".to_string() };
    let Some(last) = path.path.segments.last() else { return String::new() };
    let mut text = last.ident.to_string();
    if let syn::PathArguments::AngleBracketed(arguments) = &last.arguments {
        let inner = arguments.args.iter().filter_map(|argument| match argument {
            syn::GenericArgument::Type(ty) => Some(written(ty)),
            _ => None,
        });
        text = format!("{text}<{}>", inner.collect::<Vec<_>>().join(","));
    }
    text
}
