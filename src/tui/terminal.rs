//! Takes over the terminal and restores it on exit, even after a panic.

use std::io::{self, BufWriter, Stdout, Write as _};
use std::sync::Once;

use crossterm::event::{
    DisableBracketedPaste, DisableFocusChange, DisableMouseCapture, EnableBracketedPaste, EnableFocusChange,
    EnableMouseCapture,
};
use crossterm::terminal::{
    BeginSynchronizedUpdate, EndSynchronizedUpdate, EnterAlternateScreen, LeaveAlternateScreen,
    disable_raw_mode, enable_raw_mode,
};
use crossterm::{cursor, execute, queue};
use ratatui::Frame;
use ratatui::backend::CrosstermBackend;
use ratatui::layout::Rect;

/// The terminal in raw mode. Dropping this value restores it.
pub(super) struct Terminal {
    inner: ratatui::Terminal<CrosstermBackend<BufWriter<Stdout>>>,
    mouse: bool,
}

impl Terminal {
    pub(super) fn open(mouse: bool) -> io::Result<Self> {
        restore_on_panic();
        enter(mouse).inspect_err(|_| restore())?;
        let backend = CrosstermBackend::new(BufWriter::with_capacity(64 << 10, io::stdout()));
        let inner = ratatui::Terminal::new(backend).inspect_err(|_| restore())?;
        Ok(Self { inner, mouse })
    }

    /// Returns the size as `(columns, rows)`.
    pub(super) fn size(&self) -> io::Result<(u16, u16)> {
        let size = self.inner.size()?;
        Ok((size.width, size.height))
    }

    /// Draws one frame as a synchronized update, so that the terminal never shows it half drawn.
    pub(super) fn draw(&mut self, view: impl FnOnce(&mut Frame<'_>)) -> io::Result<()> {
        queue!(self.inner.backend_mut(), BeginSynchronizedUpdate)?;
        let drawn = self.inner.draw(view).map(|_| ());
        queue!(self.inner.backend_mut(), EndSynchronizedUpdate)?;
        self.inner.backend_mut().flush()?;
        drawn
    }

    /// Forces a complete redraw of the next frame.
    pub(super) fn invalidate(&mut self) -> io::Result<()> {
        let (width, height) = self.size()?;
        // Avoid `clear`, which queries the cursor position. The terminal's response would be mixed in with key
        // events.
        self.inner.resize(Rect::new(0, 0, width, height))
    }

    /// Restores the terminal for another program.
    pub(super) fn release(&mut self) {
        restore();
    }

    pub(super) fn reclaim(&mut self) -> io::Result<()> {
        enter(self.mouse)?;
        self.invalidate()
    }

    /// Copies Base64-encoded text to the clipboard with the OSC 52 escape sequence.
    pub(super) fn copy(&mut self, base64: &str) -> io::Result<()> {
        let backend = self.inner.backend_mut();
        write!(backend, "\x1b]52;c;{base64}\x07")?;
        backend.flush()
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        restore();
    }
}

fn enter(mouse: bool) -> io::Result<()> {
    enable_raw_mode()?;
    execute!(io::stdout(), EnterAlternateScreen, EnableBracketedPaste, EnableFocusChange, cursor::Hide)?;
    if mouse {
        execute!(io::stdout(), EnableMouseCapture)?;
    }
    Ok(())
}

/// Restores the terminal. Errors are ignored, because there is nowhere left to report them.
fn restore() {
    let _ = execute!(
        io::stdout(),
        EndSynchronizedUpdate,
        DisableMouseCapture,
        DisableFocusChange,
        DisableBracketedPaste,
        LeaveAlternateScreen,
        cursor::Show
    );
    let _ = disable_raw_mode();
}

/// Installs a hook that restores the terminal before a panic message is printed.
fn restore_on_panic() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let previous_hook = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            restore();
            previous_hook(info);
        }));
    });
}
