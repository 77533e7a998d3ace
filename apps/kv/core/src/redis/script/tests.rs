use super::*;

fn string_of(engine: &Engine, bytes: usize) -> mlua::Result<()> {
    engine.lua.create_string(vec![0; bytes]).map(drop)
}

#[test]
fn the_memory_limit_holds_again_after_work_between_scripts_has_failed() {
    let engine = Engine::new().unwrap();
    assert!(engine.between_scripts(0, || Err::<(), _>(limit("no"))).is_err());
    assert!(matches!(string_of(&engine, MEMORY_BYTES_MAX), Err(mlua::Error::MemoryError(_))));
}

#[test]
fn the_memory_limit_holds_for_arguments_that_could_reach_it() {
    let (engine, bytes) = (Engine::new().unwrap(), MEMORY_BYTES_MAX);
    let result = engine.between_scripts(bytes, || string_of(&engine, bytes));
    assert!(matches!(result, Err(mlua::Error::MemoryError(_))));
}

#[test]
fn a_script_gets_its_arguments_whether_they_are_text_or_not() {
    let (lua, words) = (Lua::new(), [&b"a\0b"[..], b"\xff\0", b""].map(Bytes::from_static));
    let list = values::list(&lua, &Budget::default(), &words).unwrap();
    let got = list.sequence_values::<mlua::LuaString>().map(|it| it.unwrap().as_bytes().to_vec());
    assert_eq!(Vec::from_iter(got), words);
}

#[test]
fn a_state_that_grows_is_noticed_before_the_next_look_and_is_small_again_after_its_run() {
    let engine = Engine::new().unwrap();
    let doubling = engine.lua.load("local s = 'x' for i = 1, ... do s = s .. s end");
    let doubling = doubling.into_function().unwrap();
    for (times, is_large) in [(18, false), (23, true), (18, false), (23, true)] {
        doubling.call::<()>(times).unwrap();
        assert_eq!(engine.is_large.get(), is_large, "{times}");
        if is_large {
            engine.begin_small().unwrap();
        }
    }
    // The last proxy is finalized while the state closes.
    let _kept = engine.lua.create_string(vec![0; 4 << 20]).unwrap();
}
