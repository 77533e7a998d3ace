//! The diagram's heading: the violation, the omissions and the legend.

use crate::story::diagram::canvas::{Anchor, Canvas};
use crate::story::diagram::layout::{LETTER, LINE, count};
use crate::story::diagram::scene::Scene;
use crate::story::diagram::wrap::wrap;

const MARGIN: i32 = 24;
/// The width of one legend entry.
const SIGN: i32 = 232;
/// The room below a paragraph.
const PARAGRAPH: i32 = 8;
/// The maximum number of lines of the checker's message.
const WORDS_MAX: usize = 24;

/// The heading above the diagram.
pub struct Heading {
    /// The height in pixels.
    pub height: i32,
    width: i32,
    headline: Option<String>,
    words: Vec<String>,
    guilty: Vec<String>,
    owners: Vec<String>,
    remarks: Vec<String>,
}

impl Heading {
    /// Builds the heading for a diagram of this width.
    pub fn new(scene: &Scene<'_>, width: i32) -> Self {
        let letters = usize::try_from((width - 2 * MARGIN - 24) / LETTER).unwrap_or(40);
        let (headline, text) = scene.accusation().unzip();
        let words = text.map(|text| wrap(&text, letters, WORDS_MAX)).unwrap_or_default();
        let guilty = scene.guilty().iter().flat_map(|line| wrap(line, letters, 2)).collect();
        let owners = scene.owners().iter().flat_map(|line| wrap(line, letters, 2)).collect();
        let mut remarks = vec![
            "Time runs downwards and is not to scale. Point at an arrow or a bar for all of it."
                .to_owned(),
        ];
        if !scene.left_out.is_empty() {
            let text = format!("Left out: {}.", scene.left_out.join("; "));
            remarks.extend(wrap(&text, letters, 4));
        }
        let mut heading = Self { height: 0, width, headline, words, guilty, owners, remarks };
        heading.height = heading.legend_at() + heading.legend_rows() * 22 + 14;
        heading
    }

    /// A one-line title.
    pub fn title(&self) -> String {
        self.headline.clone().unwrap_or_else(|| "A run in which no promise was broken".to_owned())
    }

    /// A description for screen readers.
    pub fn description(&self) -> String {
        [&self.words[..], &self.guilty, &self.owners, &self.remarks].concat().join("\n")
    }

    /// Draws it.
    pub fn draw(&self, canvas: &mut Canvas) {
        match &self.headline {
            Some(headline) => {
                canvas.rect("panel", [MARGIN, 16, self.width - 2 * MARGIN, self.panel_height()]);
                canvas.text("bad", (MARGIN + 12, 40), Anchor::Start, headline);
            }
            None => canvas.text("h1", (MARGIN, 40), Anchor::Start, &self.title()),
        }
        let mut y = 62;
        for (class, lines) in self.paragraphs() {
            for line in lines {
                canvas.text(class, (MARGIN + 12, y), Anchor::Start, line);
                y += LINE;
            }
            y += PARAGRAPH;
        }
        for (at, line) in (0..).zip(&self.remarks) {
            let y = self.remarks_at() + 12 + LINE * at;
            canvas.text("faint", (MARGIN, y), Anchor::Start, line);
        }
        self.draw_legend(canvas);
    }

    /// The non-empty paragraphs in the panel below the headline.
    fn paragraphs(&self) -> impl Iterator<Item = (&'static str, &[String])> {
        let all = [("plain", &self.words[..]), ("strong", &self.guilty), ("plain", &self.owners)];
        all.into_iter().filter(|(_, lines)| !lines.is_empty())
    }

    fn panel_height(&self) -> i32 {
        let heights = self.paragraphs().map(|(_, lines)| LINE * count(lines.len()) + PARAGRAPH);
        34 + heights.sum::<i32>()
    }

    fn remarks_at(&self) -> i32 {
        match &self.headline {
            Some(_) => 16 + self.panel_height() + 12,
            None => 56,
        }
    }

    fn legend_at(&self) -> i32 {
        self.remarks_at() + LINE * count(self.remarks.len()) + 12
    }

    fn signs_in_row(&self) -> i32 {
        ((self.width - 2 * MARGIN) / SIGN).max(1)
    }

    fn legend_rows(&self) -> i32 {
        (count(SIGNS.len()) + self.signs_in_row() - 1) / self.signs_in_row()
    }

    fn draw_legend(&self, canvas: &mut Canvas) {
        let in_row = self.signs_in_row();
        for (at, (sign, meaning)) in (0..).zip(SIGNS) {
            let (x, y) =
                (MARGIN + SIGN * (at % in_row), self.legend_at() + 11 + 22 * (at / in_row));
            draw_sign(canvas, *sign, x, y);
            canvas.text("plain", (x + 44, y + 4), Anchor::Start, meaning);
        }
    }
}

/// A legend symbol.
#[derive(Clone, Copy)]
enum Sign {
    Box(&'static str),
    Guilty,
    Message(&'static str),
    Again,
    Lost,
    Dropped,
    Bar(&'static str),
}

const SIGNS: &[(Sign, &str)] = &[
    (Sign::Box("ok"), "operation, done"),
    (Sign::Box("failed"), "operation, surely not done"),
    (Sign::Box("unknown"), "operation, nobody knows"),
    (Sign::Guilty, "operation that shows it"),
    (Sign::Message("msg"), "message; A: for box A"),
    (Sign::Message("msgg"), "message for such a one"),
    (Sign::Lost, "lost, or not sent"),
    (Sign::Dropped, "arrives, is dropped"),
    (Sign::Again, "arrives again"),
    (Sign::Bar("down"), "node is down"),
    (Sign::Bar("paused"), "node is paused"),
    (Sign::Bar("recovering"), "node is recovering"),
    (Sign::Bar("ring"), "learns of a ring"),
    (Sign::Bar("moment"), "happens to a node at once"),
    (Sign::Bar("fault"), "fault is there"),
    (Sign::Bar("idle"), "time that is squeezed"),
];

fn draw_sign(canvas: &mut Canvas, sign: Sign, x: i32, y: i32) {
    let (from, to) = ((x, y), (x + 36, y));
    match sign {
        Sign::Box(class) => canvas.rect(class, [x, y - 7, 36, 14]),
        Sign::Guilty => canvas.rect("ok guilty", [x, y - 7, 36, 14]),
        Sign::Message(class) => {
            canvas.line(class, from, to);
            canvas.head(&format!("{class}head"), from, to);
        }
        Sign::Again => {
            canvas.line("msg again", from, to);
            canvas.head("msghead", from, to);
        }
        Sign::Lost => {
            canvas.line("msg gone", from, (x + 26, y));
            canvas.cross("cross", (x + 26, y));
        }
        Sign::Dropped => {
            canvas.line("msg", from, to);
            canvas.cross("cross", (x + 30, y));
        }
        Sign::Bar(class) => canvas.rect(class, [x + 8, y - 7, 14, 14]),
    }
}
