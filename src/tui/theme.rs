//! The four themes, each with a style for every role. No information is conveyed by color alone.

use ratatui::style::{Color, Modifier, Style};
use strum::{IntoStaticStr, VariantArray};

use super::text::variants;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, clap::ValueEnum, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum ThemeName {
    /// For dark terminals.
    #[default]
    Default,
    /// For light terminals.
    Light,
    /// Blue and orange, for color-blind users.
    #[value(alias = "colorblind", alias = "color-blind")]
    ColourBlind,
    Mono,
}

impl ThemeName {
    pub const ALL: &'static [Self] = Self::VARIANTS;

    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Parses a theme name.
    ///
    /// # Errors
    /// Returns an error that lists the available themes if `text` is not one of them.
    pub fn parse(text: &str) -> Result<Self, String> {
        let known = Self::ALL.iter().copied().find(|name| name.as_str() == text);
        known.ok_or_else(|| format!("expected {}", variants::<Self>()))
    }
}

/// Parses the accent color that identifies a context, such as red for production.
///
/// # Errors
/// Returns a description of the expected format if `text` is not a color.
pub fn accent(text: &str) -> Result<Color, String> {
    text.parse().map_err(|_| "expected a color, such as \"red\" or \"#ff8800\"".to_owned())
}

/// A style for each role.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Theme {
    pub name: ThemeName,
    pub plain: Style,
    /// Less important text.
    pub faint: Style,
    /// Column and pane headings.
    pub title: Style,
    /// Lines between panes.
    pub rule: Style,
    /// The badge that shows the context name.
    pub badge: Style,
    pub key: Style,
    /// The row under the cursor. This style is applied on top of the row's own style.
    pub cursor: Style,
    /// The row under the cursor while another pane has the focus.
    pub cursor_unfocused: Style,
    pub selected: Style,
    pub triggered: Style,
    pub acknowledged: Style,
    pub resolved: Style,
    pub held: Style,
    pub high: Style,
    pub low: Style,
    /// The styles for priorities P1 to P5.
    pub priorities: [Style; 5],
    /// The offline, read-only and "token rejected" banners.
    pub banner: Style,
    pub good: Style,
    pub bad: Style,
    /// Applied on top of any content that may be out of date.
    pub stale: Style,
    pub popup: Style,
}

impl Theme {
    pub fn of(name: ThemeName) -> Self {
        match name {
            ThemeName::Default => dark(),
            ThemeName::Light => light(),
            ThemeName::ColourBlind => color_blind(),
            ThemeName::Mono => mono(),
        }
    }

    /// Applies the context's accent color to the badge, unless the theme is monochrome.
    pub fn with_accent(self, accent: Option<Color>) -> Self {
        match accent {
            Some(color) if self.name != ThemeName::Mono => Self {
                badge: Style::new().fg(contrast(color)).bg(color).add_modifier(Modifier::BOLD),
                ..self
            },
            _ => self,
        }
    }
}

/// Black or white, whichever is more legible on `color`.
fn contrast(color: Color) -> Color {
    match color {
        Color::Rgb(r, g, b) if u32::from(r) * 3 + u32::from(g) * 6 + u32::from(b) < 1400 => Color::White,
        Color::Black | Color::Red | Color::Blue | Color::Magenta | Color::DarkGray => Color::White,
        _ => Color::Black,
    }
}

fn fg(color: Color) -> Style {
    Style::new().fg(color)
}

fn dark() -> Theme {
    Theme {
        name: ThemeName::Default,
        plain: Style::new(),
        faint: fg(Color::Indexed(245)),
        title: fg(Color::Cyan).add_modifier(Modifier::BOLD),
        rule: fg(Color::Indexed(240)),
        badge: Style::new().fg(Color::Black).bg(Color::Cyan).add_modifier(Modifier::BOLD),
        key: fg(Color::Cyan).add_modifier(Modifier::BOLD),
        cursor: Style::new().bg(Color::Indexed(238)).add_modifier(Modifier::BOLD),
        cursor_unfocused: Style::new().bg(Color::Indexed(236)),
        selected: Style::new().bg(Color::Indexed(24)),
        triggered: fg(Color::LightRed).add_modifier(Modifier::BOLD),
        acknowledged: fg(Color::Yellow),
        resolved: fg(Color::Green),
        held: fg(Color::Gray),
        high: fg(Color::LightRed),
        low: fg(Color::Indexed(245)),
        priorities: [
            fg(Color::Indexed(231)).bg(Color::Indexed(160)).add_modifier(Modifier::BOLD),
            fg(Color::Indexed(208)).add_modifier(Modifier::BOLD),
            fg(Color::Indexed(186)),
            fg(Color::Indexed(75)),
            fg(Color::Indexed(245)),
        ],
        banner: Style::new().fg(Color::Black).bg(Color::Yellow).add_modifier(Modifier::BOLD),
        good: fg(Color::Green),
        bad: fg(Color::LightRed).add_modifier(Modifier::BOLD),
        stale: Style::new().add_modifier(Modifier::DIM),
        popup: Style::new().bg(Color::Indexed(235)),
    }
}

fn light() -> Theme {
    Theme {
        name: ThemeName::Light,
        faint: fg(Color::Indexed(242)),
        title: fg(Color::Blue).add_modifier(Modifier::BOLD),
        rule: fg(Color::Indexed(248)),
        badge: Style::new().fg(Color::White).bg(Color::Blue).add_modifier(Modifier::BOLD),
        key: fg(Color::Blue).add_modifier(Modifier::BOLD),
        cursor: Style::new().bg(Color::Indexed(252)).add_modifier(Modifier::BOLD),
        cursor_unfocused: Style::new().bg(Color::Indexed(254)),
        selected: Style::new().bg(Color::Indexed(153)),
        triggered: fg(Color::Red).add_modifier(Modifier::BOLD),
        acknowledged: fg(Color::Indexed(130)),
        resolved: fg(Color::Indexed(28)),
        held: fg(Color::Indexed(242)),
        high: fg(Color::Red),
        low: fg(Color::Indexed(242)),
        priorities: [
            fg(Color::Indexed(231)).bg(Color::Indexed(160)).add_modifier(Modifier::BOLD),
            fg(Color::Indexed(166)).add_modifier(Modifier::BOLD),
            fg(Color::Indexed(94)),
            fg(Color::Indexed(26)),
            fg(Color::Indexed(242)),
        ],
        banner: Style::new().fg(Color::Black).bg(Color::Indexed(220)).add_modifier(Modifier::BOLD),
        good: fg(Color::Indexed(28)),
        bad: fg(Color::Red).add_modifier(Modifier::BOLD),
        popup: Style::new().bg(Color::Indexed(255)),
        ..dark()
    }
}

fn color_blind() -> Theme {
    let orange = Color::Indexed(208);
    let blue = Color::Indexed(75);
    Theme {
        name: ThemeName::ColourBlind,
        triggered: fg(orange).add_modifier(Modifier::BOLD),
        acknowledged: fg(blue),
        resolved: fg(Color::Gray),
        high: fg(orange),
        priorities: [
            fg(Color::Black).bg(orange).add_modifier(Modifier::BOLD),
            fg(orange).add_modifier(Modifier::BOLD),
            fg(Color::Indexed(231)),
            fg(blue),
            fg(Color::Indexed(245)),
        ],
        banner: Style::new().fg(Color::Black).bg(orange).add_modifier(Modifier::BOLD),
        good: fg(blue),
        bad: fg(orange).add_modifier(Modifier::BOLD),
        ..dark()
    }
}

fn mono() -> Theme {
    let plain = Style::new();
    let bold = Style::new().add_modifier(Modifier::BOLD);
    let dim = Style::new().add_modifier(Modifier::DIM);
    let reversed = Style::new().add_modifier(Modifier::REVERSED);
    Theme {
        name: ThemeName::Mono,
        plain,
        faint: dim,
        title: bold.add_modifier(Modifier::UNDERLINED),
        rule: dim,
        badge: reversed.add_modifier(Modifier::BOLD),
        key: bold,
        cursor: reversed,
        cursor_unfocused: Style::new().add_modifier(Modifier::UNDERLINED),
        selected: bold.add_modifier(Modifier::UNDERLINED),
        triggered: bold,
        acknowledged: plain,
        resolved: dim,
        held: dim,
        high: bold,
        low: plain,
        priorities: [
            reversed.add_modifier(Modifier::BOLD),
            bold.add_modifier(Modifier::UNDERLINED),
            bold,
            plain,
            dim,
        ],
        banner: reversed.add_modifier(Modifier::BOLD),
        good: plain,
        bad: bold,
        stale: dim,
        popup: plain,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn theme_names_and_accent_colors_are_parsed() {
        for &name in ThemeName::ALL {
            assert_eq!(ThemeName::parse(name.as_str()), Ok(name));
            assert_eq!(Theme::of(name).name, name);
        }
        assert!(ThemeName::parse("pink").unwrap_err().contains("colour-blind"));
        assert!(accent("red").is_ok() && accent("#112233").is_ok() && accent("reddish").is_err());
    }

    #[test]
    fn mono_theme_has_no_color() {
        let theme = Theme::of(ThemeName::Mono).with_accent(Some(Color::Red));
        let text = format!("{theme:?}");
        assert!(!text.contains("fg(") && !text.contains("bg("), "{text}");
    }
}
