//! Storage for per-run caches, whose types are defined by higher-level modules.

use std::any::{Any, TypeId};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// Mutable per-run state, keyed by type. A module gets exclusive access by using a private type.
/// Clones share their contents.
#[derive(Clone, Default)]
pub(super) struct Caches(Arc<Mutex<BTreeMap<TypeId, Arc<dyn Any + Send + Sync>>>>);

impl Caches {
    /// Returns the shared instance of `T`, creating it on first use.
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
