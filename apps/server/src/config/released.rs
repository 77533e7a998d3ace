//! A server with all parts still takes every setting that a release of the binary offered.

use super::environment;
use crate::fixture;

/// What is wrong with a line such as `ring.partitions: 256`, in a file or as a variable.
fn problem(line: &str) -> Option<String> {
    let (path, value) = line.split_once(": ").unwrap();
    let path: Vec<_> = path.split('.').map(str::to_owned).collect();
    let file =
        path.iter().rev().fold(value.to_owned(), |inner, field| format!("{{{field}: {inner}}}"));
    let variable = [(environment::variable(&path), value.to_owned())];
    let of_file = fixture::parse(&file).err().map(|error| error.to_string());
    let of_variable = environment::overlay(fixture::defaults(), &variable).err();
    match of_file {
        // A source is a feature of the build.
        Some(problem) if problem.contains("this build lacks the source") => None,
        problem => Some(format!("{line}: {}", problem.or(of_variable.map(|it| it.to_string()))?)),
    }
}

#[test]
fn every_released_setting_is_taken_from_a_file_and_from_a_variable() {
    assert!(problem("ring.nothing: 1").is_some() && problem("ring.strategy: none").is_some());
    let settings = include_str!("../../../cli/tests/released/settings.txt").lines();
    let problems: Vec<_> = settings.filter_map(problem).collect();
    assert!(problems.is_empty(), "released settings are refused: {problems:#?}");
}
