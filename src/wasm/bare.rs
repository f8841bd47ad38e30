//! The allocator and the panic handler for modules without std.
//!
//! A panic is a bug. It reaches JavaScript as `RuntimeError: unreachable`, as with std. Without std
//! its message is never written, so the linker omits the messages, the source locations and the
//! code that formats them.
//!
//! The allocator works in constant time [1] and has half the code size of std's allocator.
//!
//! [1] M. Masmano et al., "TLSF: A New Dynamic Memory Allocator for Real-Time Systems", ECRTS 2004.

use core::panic::PanicInfo;

#[global_allocator]
static ALLOCATOR: rlsf::GlobalTlsf = rlsf::GlobalTlsf::new();

#[panic_handler]
fn panic(_: &PanicInfo<'_>) -> ! {
    core::arch::wasm32::unreachable()
}
