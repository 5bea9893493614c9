//! A compact map for the lists that every host has: directories, packages and units.

use std::sync::Arc;

/// A map from names to values, ordered by name. Copies share the names.
///
/// A `BTreeMap` reserves room for eleven entries at a time. Most directories have fewer, so their
/// unused room was a large part of the memory of a thousand hosts. The price is that an insertion
/// moves the later entries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NameMap<V>(Vec<(Arc<str>, V)>);

impl<V> Default for NameMap<V> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<V> NameMap<V> {
    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether there is an entry for `name`.
    pub fn contains_key(&self, name: &str) -> bool {
        self.search(name).is_ok()
    }

    /// Returns the value of `name`.
    pub fn get(&self, name: &str) -> Option<&V> {
        let index = self.search(name).ok()?;
        Some(&self.0[index].1)
    }

    /// Returns the mutable value of `name`.
    pub fn get_mut(&mut self, name: &str) -> Option<&mut V> {
        let index = self.search(name).ok()?;
        Some(&mut self.0[index].1)
    }

    /// Adds an entry, or replaces its value.
    pub fn insert(&mut self, name: impl Into<Arc<str>>, value: V) {
        let name: Arc<str> = name.into();
        match self.search(&name) {
            Ok(index) => self.0[index].1 = value,
            Err(index) => {
                // Otherwise, the capacity would double.
                self.0.reserve_exact(1);
                self.0.insert(index, (name, value));
            }
        }
    }

    /// Removes an entry, and returns its value.
    pub fn remove(&mut self, name: &str) -> Option<V> {
        let index = self.search(name).ok()?;
        Some(self.0.remove(index).1)
    }

    /// Returns the entries, ordered by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &V)> + Clone {
        self.0.iter().map(|(name, value)| (&**name, value))
    }

    /// Returns the names in order.
    pub fn keys(&self) -> impl Iterator<Item = &str> + Clone {
        self.0.iter().map(|(name, _)| &**name)
    }

    /// Returns the values, ordered by name.
    pub fn values(&self) -> impl Iterator<Item = &V> + Clone {
        self.0.iter().map(|(_, value)| value)
    }

    fn search(&self, name: &str) -> Result<usize, usize> {
        self.0.binary_search_by(|(known, _)| (**known).cmp(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_the_last_value_of_each_name_in_order() {
        let mut map = NameMap::default();

        map.insert("c", 1);
        map.insert("a", 2);
        map.insert("b", 3);
        map.insert("c", 4);
        let removed = map.remove("b");

        assert_eq!(removed, Some(3));
        assert_eq!(map.iter().collect::<Vec<_>>(), [("a", &2), ("c", &4)]);
    }
}
