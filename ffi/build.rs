//! Linker flags for the shared library: its soname, and that it must never be unloaded.

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    println!("cargo:rustc-check-cfg=cfg(is_elf)");
    let system = std::env::var("CARGO_CFG_TARGET_OS").unwrap_or_default();
    if system == "macos" {
        println!("cargo:rustc-cdylib-link-arg=-Wl,-install_name,@rpath/libraft.1.dylib");
    }
    if system == "linux" {
        println!("cargo:rustc-cfg=is_elf");
        // The name that programs record when they link; the number changes only with an
        // incompatible ABI.
        println!("cargo:rustc-cdylib-link-arg=-Wl,-soname,libraft.so.1");
        // Threads of the library may still run when a host calls dlclose: the code must not be
        // unmapped.
        println!("cargo:rustc-cdylib-link-arg=-Wl,-z,nodelete");
        // Report unresolved symbols at link time, not when a host starts. A sanitizer's symbols are
        // in the program.
        let flags = std::env::var("CARGO_ENCODED_RUSTFLAGS").unwrap_or_default();
        if !flags.contains("sanitizer") {
            println!("cargo:rustc-cdylib-link-arg=-Wl,-z,defs");
        }
    }
}
