//! Linker options of the native half.

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    // Python's symbols are in the interpreter that loads the module.
    if std::env::var("CARGO_CFG_TARGET_OS").as_deref() == Ok("macos") {
        println!("cargo:rustc-cdylib-link-arg=-undefined");
        println!("cargo:rustc-cdylib-link-arg=dynamic_lookup");
    }
}
