//! Settings of the C library that Rust's standard library does not offer. This is the only unsafe code of the product.
//! With a C library other than glibc, every function does nothing.

pub mod heap;
pub mod name_service;
