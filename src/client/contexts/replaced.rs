//! Copies of the contexts that a server's first start has overwritten. They are usually left over from deleted
//! installations, but one still holds the valid token if the server was started on the wrong data directory.

use super::{Context, Contexts, Error};

const NAME: &str = "local-replaced";
/// Beyond this many copies, the last one is overwritten.
const COPIES_MAX: usize = 9;

fn copy_name(number: usize) -> String {
    if number == 1 { NAME.to_owned() } else { format!("{NAME}-{number}") }
}

impl Contexts {
    /// Saves a copy of a context that is about to be overwritten, and returns the copy's name.
    ///
    /// # Errors
    /// Returns [`Error::Unwritable`] if the file cannot be written.
    pub fn keep_copy(&mut self, context: Context) -> Result<String, Error> {
        let unused = (1..=COPIES_MAX).map(copy_name).find(|name| self.get(name).is_err());
        let name = unused.unwrap_or_else(|| copy_name(COPIES_MAX));
        self.add(Context { name: name.clone(), ..context }, true)?;
        Ok(name)
    }

    /// Returns the names of the copies that are for the same server as `context`, oldest first.
    pub fn copies_beside(&self, context: &Context) -> Vec<String> {
        let is_beside = |name: &String| {
            *name != context.name && self.get(name).is_ok_and(|copy| copy.urls == context.urls)
        };
        (1..=COPIES_MAX).map(copy_name).filter(is_beside).collect()
    }
}
