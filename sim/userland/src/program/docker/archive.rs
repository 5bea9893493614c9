//! `docker save`, `docker load` and `docker import`.

use std::sync::Arc;
use std::time::Duration;

use super::flags::{Flag, Flags};
use super::{Docker, Failure, Outcome, none, said, some, unknown};
use fleet::daemon::archive::{self, LoadError};
use fleet::daemon::disk::cannot;
use fleet::engine::image::{Image, Reference};
use fleet::files::{Content, Follow};

/// The speed of reading or writing an archive, in bytes per second.
const BANDWIDTH: u64 = 200_000_000;

impl Docker<'_> {
    /// `docker save`.
    pub(super) async fn save(&mut self, words: &[&str]) -> Outcome {
        let flags = Flags::parse(&[Flag::value("output").short('o')], words)?;
        some(&flags, "save")?;
        let output = flags.value("output").map(str::to_owned);
        if let Some(output) = &output {
            self.check_output(output)?;
        }
        let archive = self
            .engine(|world, host, _| archive::save(world, host, &flags.rest))
            .await?;
        let content = Content::Archive(archive.into());
        self.take_time(&content).await;
        match output {
            Some(output) => self.write_output(&output, content)?,
            None => {
                self.invocation.flush().await;
                // Ignore a broken pipe.
                self.invocation.stdout.write_content(&content).await.ok();
            }
        }
        Ok(0)
    }

    /// Fails if the output file's directory does not exist.
    fn check_output(&self, output: &str) -> Result<(), Failure> {
        let path = fleet::files::normalise(&self.invocation.path(output));
        let (directory, _) = fleet::files::split(&path);
        let is_there = self.invocation.files(|files, who, _| {
            let stat = files.stat(directory, Follow::Yes, who);
            stat.is_ok_and(|stat| stat.is_directory())
        });
        match is_there {
            true => Ok(()),
            false => {
                let shown = output
                    .rsplit_once('/')
                    .map_or(".", |(directory, _)| directory);
                Err(said(format!(
                    "failed to save image: invalid output path: directory \"{shown}\" does not exist"
                )))
            }
        }
    }

    fn write_output(&self, output: &str, content: Content) -> Result<(), Failure> {
        let path = self.invocation.path(output);
        let written = self
            .invocation
            .files(|files, who, now| files.write(&path, content, 0o600, who, now));
        written.map_err(|errno| said(cannot(&format!("write {output}"), errno)))
    }

    /// `docker load`.
    pub(super) async fn load(&mut self, words: &[&str]) -> Outcome {
        let known = [
            Flag::value("input").short('i'),
            Flag::switch("quiet").short('q'),
        ];
        let flags = Flags::parse(&known, words)?;
        none(&flags, "load")?;
        let content = match flags.value("input") {
            Some(input) => {
                let path = self.invocation.path(input);
                let read = self.invocation.opener().content(&path);
                read.map_err(|errno| said(cannot(&format!("open {input}"), errno)))?
            }
            None => match self.invocation.stdin.whole_content() {
                Some(content) => content,
                None => Content::from(self.invocation.read_input().await),
            },
        };
        let reader = self
            .engine(|world, host, _| Ok(archive::Reader::of(world, host)))
            .await?;
        let (images, problem) = reader.read(content.clone());
        self.take_time(&content).await;
        let loaded = self
            .engine(|world, host, now| Ok(archive::load(world, host, images, now)))
            .await?;
        for line in loaded.map_err(said)? {
            self.invocation.print(&format!("{line}\n"));
        }
        match problem {
            None => Ok(0),
            Some(LoadError::Said(text)) => Err(said(text)),
            Some(LoadError::NotSimulated(what)) => Err(unknown(what)),
        }
    }

    /// `docker import - NAME`, for an empty archive.
    pub(super) async fn import(&mut self, words: &[&str]) -> Outcome {
        let ["-", name] = words else {
            return Err(unknown("an import other than `import - NAME`"));
        };
        let reference = Reference::parse(name).map_err(said)?;
        let tag = reference.tagged();
        let tag = tag.ok_or_else(|| said("cannot import digest reference"))?;
        // An archive without members consists of blocks of zeros.
        let archive = self.invocation.read_input().await;
        if archive.iter().any(|byte| *byte != 0) {
            return Err(unknown("an import of an archive with files"));
        }
        let image = Arc::new(Image::empty());
        self.engine(|world, host, _| {
            world.engine_mut(host).images.tag(&image, &tag);
            Ok(())
        })
        .await?;
        self.invocation.print(&format!("{}\n", image.id));
        Ok(0)
    }

    async fn take_time(&mut self, content: &Content) {
        let millis = content.size() * 1000 / BANDWIDTH;
        self.invocation.sleep(Duration::from_millis(millis)).await;
    }
}
