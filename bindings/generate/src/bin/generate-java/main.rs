//! Writes the classes, options, records and exceptions in `bindings/java/src/main/java`.

use std::process::ExitCode;

mod calls;
mod data;
mod syntax;
mod types;

use syntax::file;

fn main() -> ExitCode {
    libraft_generate::run(|interface, _| {
        let mut files = vec![file("Libraft", &calls::functions(&interface.functions))];
        let classes = interface.classes.iter().filter(|it| it.calls.iter().any(|it| !it.is_hidden));
        files.extend(classes.map(calls::class));
        files.extend(interface.options.iter().map(|it| file(&it.name, &data::options(it))));
        files.extend(interface.records.iter().map(|it| file(&it.name, &data::record(it))));
        files.extend(interface.enums.iter().map(|it| data::enumeration(interface, it)));
        files.extend(interface.error_kinds.iter().map(data::exception));
        files.push(file("Variants", &data::variants(interface)));
        Ok(files)
    })
}
