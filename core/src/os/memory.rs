//! Memory beside the allocator.

use memmap2::MmapMut;

/// The size of a huge page, whose memory is contiguous.
pub const HUGE_PAGE_BYTES: usize = 2 << 20;

/// Memory that is aligned to its size. It is mapped, because the allocator would keep it resident
/// after it is freed.
pub struct Pages {
    /// Twice as large, so that it contains an aligned part.
    mapping: MmapMut,
}

impl Pages {
    /// `bytes` is a power of two.
    pub fn map(bytes: usize) -> Option<Pages> {
        let mapping = MmapMut::map_anon(2 * bytes).ok()?;
        #[cfg(target_os = "linux")]
        if bytes == HUGE_PAGE_BYTES {
            // Without huge pages it is only slower.
            let _ = mapping.advise(memmap2::Advice::HugePage);
        }
        Some(Pages { mapping })
    }

    pub fn bytes(&self) -> usize {
        self.mapping.len() / 2
    }

    pub fn as_mut_slice(&mut self) -> &mut [u8] {
        let (address, bytes) = (self.mapping.as_ptr().addr(), self.bytes());
        &mut self.mapping[address.next_multiple_of(bytes) - address..][..bytes]
    }
}
