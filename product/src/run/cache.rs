//! Storage for caches that live as long as a run. Higher-level modules define their types.

use std::any::{Any, TypeId};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// The mutable state of a run, by type. Each module keeps its type private for exclusive access.
#[derive(Default)]
pub(super) struct Caches(Mutex<BTreeMap<TypeId, Arc<dyn Any + Send + Sync>>>);

impl Caches {
    /// Returns the only value of type `T`, and creates it on first use.
    pub(super) fn get<T: Default + Send + Sync + 'static>(&self) -> Arc<T> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let found = all.get(&TypeId::of::<T>()).cloned();
        found
            .and_then(|any| any.downcast().ok())
            .unwrap_or_else(|| {
                let new = Arc::new(T::default());
                all.insert(TypeId::of::<T>(), Arc::clone(&new) as _);
                new
            })
    }
}
