//! Linker options of the native half.

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    // The JVM closes the library with the last class loader that uses it. But threads of the log's
    // store keep running, so their code must stay loaded.
    println!("cargo:rustc-cdylib-link-arg=-Wl,-z,nodelete");
}
