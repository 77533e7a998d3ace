//! The Markdown pages are short, their links lead somewhere, and the manual's index is complete.

use std::fs;
use std::path::{Path, PathBuf};

const README_WORDS_MAX: usize = 1_000;
const ALL_WORDS_MAX: usize = 45_000;

/// Folders that tools write.
const GENERATED: [&str; 4] = [".git", "dist", "node_modules", "target"];

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

/// The Markdown files below `folder`.
fn pages(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for path in folder.read_dir().unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() && !GENERATED.iter().any(|name| path.ends_with(name)) {
            found.extend(pages(&path));
        } else if path.extension().is_some_and(|it| it == "md") {
            found.push(path);
        }
    }
    found
}

/// A page without its blocks of code.
fn prose(page: &Path) -> String {
    fs::read_to_string(page).unwrap().split("```").step_by(2).collect()
}

/// The targets of a page's relative links and pictures.
fn links(page: &Path) -> Vec<String> {
    let text: String = prose(page).split('`').step_by(2).collect();
    let targets = text.split("](").skip(1).map(|rest| rest.split_once(')').unwrap().0);
    targets.filter(|target| !target.contains("://")).map(str::to_owned).collect()
}

/// The anchors that GitHub gives to a page's headings.
fn anchors(page: &Path) -> Vec<String> {
    let anchor = |heading: &str| {
        let words = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        words.replace(|it: char| !it.is_alphanumeric() && it != '-' && it != '_', "")
    };
    prose(page).lines().filter(|line| line.starts_with('#')).map(anchor).collect()
}

fn leads_somewhere(page: &Path, link: &str) -> bool {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = if file.is_empty() { page.to_owned() } else { page.with_file_name(file) };
    target.exists() && (anchor.is_empty() || anchors(&target).iter().any(|it| it == anchor))
}

fn words(page: &Path) -> usize {
    fs::read_to_string(page).unwrap().split_whitespace().count()
}

#[test]
fn every_relative_link_leads_to_a_file_and_its_heading() {
    let mut broken = Vec::new();
    for page in pages(root()) {
        let links = links(&page).into_iter().filter(|link| !leads_somewhere(&page, link));
        broken.extend(links.map(|link| format!("{}: {link}", page.display())));
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn a_missing_file_or_heading_is_noticed() {
    let readme = root().join("README.md");
    assert!(leads_somewhere(&readme, "docs/upgrades.md#releases"));
    for link in ["docs/nothing.md", "docs/upgrades.md#nothing", "#releases"] {
        assert!(!leads_somewhere(&readme, link), "{link}");
    }
}

#[test]
fn the_index_lists_every_page_of_the_manual() {
    let index = root().join("docs/README.md");
    let listed: Vec<_> = links(&index).iter().map(|link| index.with_file_name(link)).collect();
    for page in pages(&root().join("docs")) {
        assert!(page == index || listed.contains(&page), "{}", page.display());
    }
}

#[test]
fn every_alert_names_a_section_of_the_runbook() {
    let (alerts, runbook) = (include_str!("../../monitoring/alerts.yml"), "docs/operating.md");
    let sections = anchors(&root().join(runbook));
    for section in alerts.lines().filter_map(|line| line.trim().strip_prefix("page: ")) {
        assert!(sections.iter().any(|it| it == section), "{runbook} lacks {section}");
    }
}

#[test]
fn the_readme_and_all_pages_together_stay_short() {
    let readme = words(&root().join("README.md"));
    assert!(readme <= README_WORDS_MAX, "the README has {readme} words");
    let all: usize = pages(root()).iter().map(|page| words(page)).sum();
    assert!(all <= ALL_WORDS_MAX, "all pages have {all} words");
}
