//! The structs that calls take and return.

use libraft_generate::Result;
use libraft_generate::model::{Enum, Field, Interface, Part, Struct, Type};
use libraft_generate::text::{Text, constant_case};

use crate::types::{Crossing, input, output, required, struct_name};
use crate::{C, doc, frozen, prefix};

pub fn all(interface: &Interface, part: Part) -> Result<String> {
    let mut out = String::new();
    for (name, _, listed) in frozen::STRUCTS {
        let is_it = |of: &&Struct| of.name == *name && of.part == part;
        if let Some(of) = interface.options.iter().find(is_it) {
            out += &options(of, select(of.fields.iter().collect(), listed)?)?;
        } else if let Some(of) = interface.records.iter().find(is_it) {
            out += &record(of, select(of.fields.iter().collect(), listed)?)?;
        } else if let Some(of) =
            interface.enums.iter().find(|it| it.name == *name && it.part == part)
        {
            out += &flat_enum(of, select(of.all_fields(), listed)?)?;
        }
    }
    Ok(out)
}

fn select<'a>(fields: Vec<&'a Field>, listed: &str) -> Result<Vec<&'a Field>> {
    let find = |name| {
        let found = fields.iter().find(|field| field.name == name).copied();
        found.ok_or_else(|| format!("the field {name} is gone, but a struct of C has it"))
    };
    listed.split_whitespace().map(find).collect()
}

/// A field that is zero leaves the default.
fn options(of: &Struct, fields: Vec<&Field>) -> Result<String> {
    let mut layout = Layout::default();
    let mut body = String::new();
    let path = &of.path;
    for field in fields {
        let crossing = input("self.", &field.name, &field.ty)?;
        let assignment = format!("read.{} = {};", field.name, crossing.conversion);
        if !crossing.is_pointer() {
            body += &format!("if self.{} != 0 {{ {assignment} }}", crossing.name);
        } else if matches!(field.ty, Type::Text) {
            body += &format!("if !self.{}.is_null() {{ {assignment} }}", crossing.name);
        } else {
            body += &assignment;
        }
        layout.add(field, &crossing)?;
    }
    let name = struct_name(&of.name)?;
    let declaration = layout.finish(&of.name, &of.text)?;
    if layout.fields.contains("*const") {
        body = format!("\n// SAFETY: the caller guarantees it.\nunsafe {{ {body} }}");
    }
    body.extend(layout.reserved.iter().map(|it| format!("boundary::reserved(self.{it})?;")));
    Ok(format!(
        "{declaration}impl Input for {name} {{ type Read = {path};\n
         unsafe fn read(&self) -> libraft::Result<Self::Read> {{
         let mut read = Self::Read::default(); {body} Ok(read) }} }}\n"
    ))
}

fn record(of: &Struct, fields: Vec<&Field>) -> Result<String> {
    let mut layout = Layout::default();
    let mut body = String::new();
    for field in fields {
        let place = format!("self.{}", field.name);
        layout.add(field, &output(&place, &field.name, &field.ty)?)?;
        body += &assignment(&place, field)?;
    }
    Ok(layout.finish(&of.name, &of.text)? + &description(&of.name, &of.path, &body)?)
}

/// A `kind`, and the fields of all variants.
fn flat_enum(of: &Enum, fields: Vec<&Field>) -> Result<String> {
    let mut arms = String::new();
    let prefix = prefix(&of.name)?;
    let kind = doc(&format!("One of {prefix}... Fields that this kind does not use are zero."));
    let mut layout = Layout { fields: kind + "pub kind: i32,\n", is_odd: true, reserved: vec![] };
    for field in &fields {
        layout.add(field, &output("", &field.name, &field.ty)?)?;
    }
    for variant in &of.variants {
        let mut names = String::new();
        let mut body = format!("raw.kind = {prefix}{};", constant_case(&variant.name));
        for field in variant.fields.iter().filter(|it| fields.iter().any(|of| of.name == it.name)) {
            names += &format!("{}, ", field.name);
            body += &assignment(&format!("*{}", field.name), field)?;
        }
        let pattern = if variant.fields.is_empty() { names } else { format!("{{ {names} .. }}") };
        arms += &format!("Self::{} {pattern} => {{ {body} }}\n", variant.name);
    }
    let body = format!("match self {{ {arms} }}");
    Ok(layout.finish(&of.name, &of.text)? + &description(&of.name, &of.path, &body)?)
}

fn assignment(place: &str, field: &Field) -> Result<String> {
    let Crossing { name, length, conversion, .. } = output(place, &field.name, &field.ty)?;
    let length = length.map(|it| format!("raw.{it} = {}.len();", place.trim_start_matches('*')));
    Ok(format!("raw.{name} = {conversion};{}", length.unwrap_or_default()))
}

fn description(name: &str, path: &str, body: &str) -> Result<String> {
    let name = struct_name(name)?;
    let arena = if body.contains("arena") { "arena" } else { "_" };
    Ok(format!(
        "// SAFETY: the struct has its size first, and only numbers and pointers.
         unsafe impl Record for {path} {{ type Raw = {name};\n
         fn describe(&self, raw: &mut Self::Raw, {arena}: &mut Arena) {{ {body} }} }}\n"
    ))
}

/// The fields of a struct, without padding.
#[derive(Default)]
struct Layout {
    fields: String,
    /// Whether the last field ends in the middle of eight bytes.
    is_odd: bool,
    reserved: Vec<String>,
}

impl Layout {
    fn add(&mut self, field: &Field, crossing: &Crossing) -> Result<()> {
        let mut text = field.text.spelled(&C::default());
        match required(&field.ty) {
            Type::Enum(of) if !crossing.is_pointer() => {
                text += &format!(" One of {}...", prefix(of)?)
            }
            _ if required(&field.ty) == &field.ty => {}
            _ if crossing.is_pointer() => text += " May be NULL.",
            _ => text += " 0 means none.",
        }
        match crossing.ty.as_str() {
            "i32" => self.is_odd = !self.is_odd,
            _ => self.align(),
        }
        self.fields += &(doc(&text) + &crossing.declared("pub ", ""));
        Ok(())
    }

    fn align(&mut self) {
        if std::mem::take(&mut self.is_odd) {
            let name = format!("reserved{}", self.reserved.len());
            self.fields += &format!("pub {name}: i32,\n");
            self.reserved.push(name);
        }
    }

    fn finish(&mut self, name: &str, text: &Text) -> Result<String> {
        self.align();
        let text = doc(&text.spelled(&C::default()));
        let name = struct_name(name)?;
        Ok(format!(
            "\n{text}#[repr(C)]\n#[derive(Clone, Copy)]
             pub struct {name} {{ pub struct_size: usize,\n{} }}\n\n",
            self.fields
        ))
    }
}
