fn main() {
    napi_build::setup();
    // Node.js closes the addon when a worker thread ends, but threads of the library may still run
    // in it. So never unload it.
    if std::env::var("CARGO_CFG_TARGET_OS").as_deref() == Ok("linux") {
        println!("cargo:rustc-cdylib-link-arg=-Wl,-z,nodelete");
    }
}
