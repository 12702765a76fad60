//! Keeps the C interface of a dependency out of that of `libraft.so`.
//!
//! rustc exports each unmangled function of each crate, and `object_store` gives `crc-fast` its
//! default features, which have some. In ELF, one hidden reference hides a symbol.

macro_rules! hide {
    ($($name:ident)*) => {
        std::arch::global_asm!($(concat!(".hidden crc_fast_", stringify!($name))),*);
    };
}

hide! {
    checksum checksum_combine checksum_combine_with_params checksum_file
    checksum_file_with_params checksum_with_params clear_error crc32_iscsi crc32_iso_hdlc
    crc64_nvme digest_combine digest_finalize digest_finalize_reset digest_free
    digest_get_amount digest_get_state digest_new digest_new_with_init_state
    digest_new_with_params digest_reset digest_update error_message get_calculator_target
    get_custom_params get_last_error get_version
}
