//! Linker options of the native half.

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    // The JVM closes the library with the last class loader that uses it. But threads of the log's
    // store keep running, so their code must stay loaded.
    if std::env::var("CARGO_CFG_TARGET_OS").as_deref() == Ok("linux") {
        println!("cargo:rustc-cdylib-link-arg=-Wl,-z,nodelete");
    }
}
