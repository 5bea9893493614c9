//! Tests of individual library modules. The directory layout mirrors `src`.

#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

mod daemon {
    mod archive {
        mod read;
    }
}
mod date;
mod engine {
    mod certificate;
    mod container;
    mod image;
    mod names;
    mod registry;
    mod settings;
    mod swarm {
        mod node;
    }
    mod template;
    mod value;
}
mod files;
mod listener {
    mod authorized;
    mod backlog;
    mod keys;
    mod pace;
    mod settings;
}
mod openrc;
mod outside;
mod packages {
    mod rpm;
    mod version;
}
mod pam;
mod pattern;
mod port;
mod posix;
mod profile;
mod proxy;
mod scenario {
    mod place;
    mod ssh;
    mod value;
}
mod stream;
mod terminal;
mod windows;
