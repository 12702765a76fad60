//! Writes the public classes, records and exceptions of Python, and the modules that export them.
//!
//! If `_idioms.py` or `_record_idioms.py` has a class `NameIdioms`, `Name` derives from it.

use std::fs;
use std::path::Path;
use std::process::ExitCode;

use libraft_generate::model::{Interface, Part};
use libraft_generate::{Result, Written};

mod calls;
mod records;
mod syntax;

use syntax::{bracketed, docstring};

const PACKAGE: &str = "bindings/python/python/libraft";

/// The exports that are written by hand, by their modules.
const BY_HAND: &[(&str, &[&str])] = &[
    ("_libraft", &["Completion", "Entry", "Future"]),
    ("catalog", &["GroupFactory"]),
    ("errors", &["Error"]),
    ("machine", &["Batch", "Evaluation", "HostFaultError"]),
    ("machine", &["ConcurrentStateMachine", "OnDiskStateMachine", "Refusal", "StateMachine"]),
    ("objects", &["CommandError", "Context", "Method", "ObjectStateMachine", "Replicated"]),
    ("objects", &["NotYet", "command", "connect", "context", "migration", "proxy", "query"]),
    ("objects", &["replicate", "state"]),
    ("snapshot", &["SnapshotInfo", "SnapshotReader", "SnapshotWriter"]),
    ("storage", &["DirectoryStorage", "Storage"]),
];

/// What both `libraft` and `libraft.store` export.
const IN_BOTH: &[&str] = &["AsyncStore", "Compare", "Operation", "Store"];

const PACKAGE_TEXT: &str = "libraft: a program becomes a member of a Raft cluster.\n\n\
    For keys, locks and watches, open a Store or an AsyncStore. For a state of your own, \
    `replicate` an object, or open a Node and start a Group on it with your StateMachine.\n\n\
    Times are seconds, unless a name ends in `_ms`, and an argument may be a timedelta. Every call \
    that takes time has a `timeout`, and None means no limit. Every method may be called from any thread.";
const PACKAGE_HEAD: &str = "import typing as _typing\n\nfrom libraft import store as store\n";
const PACKAGE_END: &str =
    "\n__version__ = version()\n\nEvent = GroupEvent\nEventKind = GroupEventKind\n";
/// A module that is imported at its first use, since most programs do without it.
const LAZY: &str = "objects";
const LAZY_END: &str = r#"
if not _typing.TYPE_CHECKING:

    def __getattr__(name: str) -> object:
        if name != "objects" and name not in __all__:
            raise AttributeError(f"module 'libraft' has no attribute {name!r}")
        import libraft.objects as objects

        globals().update({it: getattr(objects, it) for it in objects.__all__}, objects=objects)
        return globals()[name]

    def __dir__() -> list[str]:
        return sorted({*globals(), *__all__})
"#;
const STORE_TEXT: &str = "A replicated key-value store with etcd's data model. The calls of \
    `Store` block, and those of `AsyncStore` are awaited.";

/// A class or a function of a generated module.
struct Definition {
    name: String,
    part: Part,
    source: String,
}

fn main() -> ExitCode {
    libraft_generate::run(files)
}

fn files(interface: &Interface, root: &Path) -> Result<Vec<Written>> {
    let path = |module: &str| format!("{PACKAGE}/{module}.py");
    let read = |module| {
        fs::read_to_string(root.join(path(module))).map_err(|error| format!("{module}: {error}"))
    };
    let file = |module, content: String| Written::new(path(module), "#", &content);
    let generated = [
        ("calls", calls::HEAD, calls::definitions(interface, &read("_idioms")?)),
        ("exceptions", records::EXCEPTIONS_HEAD, records::exceptions(interface)),
        ("records", records::HEAD, records::definitions(interface, &read("_record_idioms")?)),
    ];
    let mut files = Vec::new();
    let mut package = Vec::new();
    let mut store = Vec::new();
    for (module, head, definitions) in &generated {
        let sources: Vec<&str> = definitions.iter().map(|it| it.source.as_str()).collect();
        files.push(file(module, format!("{head}\n\n{}", sources.join("\n\n"))));
        for Definition { name, part, .. } in definitions {
            if *part == Part::Store {
                store.push((*module, name.as_str()));
            }
            if (*part != Part::Store && !name.starts_with('_')) || IN_BOTH.contains(&&**name) {
                package.push((*module, name.as_str()));
            }
        }
    }
    for (module, names) in BY_HAND {
        package.extend(names.iter().map(|name| (*module, *name)));
    }
    let package = index(PACKAGE_TEXT, PACKAGE_HEAD, package);
    files.push(file("__init__", package + PACKAGE_END + LAZY_END));
    files.push(file("store", index(STORE_TEXT, "", store)));
    Ok(files)
}

/// A module that exports names of other modules.
fn index(text: &str, submodules: &str, mut exports: Vec<(&str, &str)>) -> String {
    exports.sort_by_key(|&(module, name)| (module == LAZY, module, name));
    let mut out = docstring(text, "", "") + "\n" + submodules;
    for of_module in exports.chunk_by(|one, other| one.0 == other.0) {
        let names: Vec<String> = of_module.iter().map(|it| it.1.to_string()).collect();
        let module = of_module[0].0;
        let indent = if module == LAZY { "    " } else { "" };
        if module == LAZY {
            out += "\nif _typing.TYPE_CHECKING:\n";
        }
        let import = bracketed(indent, &format!("from libraft.{module} import ("), &names, ")");
        out += &if import.lines().count() == 1 { import.replace(['(', ')'], "") } else { import };
    }
    let mut names: Vec<String> = exports.iter().map(|it| format!("{:?}", it.1)).collect();
    names.sort();
    out + "\n" + &bracketed("", "__all__ = [", &names, "]")
}
