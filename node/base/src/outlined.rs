//! A wrapper that lets all crates share one copy of a type's destructor.
//!
//! An optimised build compiles the destructor of a type, and of all its parts, again in each crate that drops it. For a
//! whole node these are thousands of functions. The compiler shares a generic function between crates if it is never
//! inlined, so this wrapper drops its value in such a function.

use std::mem::ManuallyDrop;
use std::ops::{Deref, DerefMut};

const PRESENT: &str = "the value is taken only when the wrapper ends";

/// Owns a value, and behaves like it.
pub struct Outlined<T>(ManuallyDrop<Option<T>>);

impl<T> Outlined<T> {
    pub fn new(value: T) -> Outlined<T> {
        Outlined(ManuallyDrop::new(Some(value)))
    }

    pub fn into_inner(mut self) -> T {
        self.0.take().expect(PRESENT)
    }
}

impl<T> Drop for Outlined<T> {
    #[inline(never)]
    fn drop(&mut self) {
        *self.0 = None;
    }
}

impl<T> Deref for Outlined<T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.0.as_ref().expect(PRESENT)
    }
}

impl<T> DerefMut for Outlined<T> {
    fn deref_mut(&mut self) -> &mut T {
        self.0.as_mut().expect(PRESENT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::rc::Rc;

    #[test]
    fn the_value_is_dropped_with_the_wrapper_unless_it_was_taken() {
        let counted = Rc::new(());

        drop(Outlined::new(counted.clone()));
        assert_eq!(Rc::strong_count(&counted), 1);

        let taken = Outlined::new(counted.clone()).into_inner();
        assert_eq!(Rc::strong_count(&taken), 2);
    }
}
