//! The differences from Lua 5.1.5. Each one replaces a text that occurs exactly once in a source file.

pub struct Fix {
    pub file: &'static str,
    pub old: &'static str,
    pub new: &'static str,
}

const fn fix(file: &'static str, old: &'static str, new: &'static str) -> Fix {
    Fix { file, old, new }
}

pub const ALL: &[Fix] = &[
    // CVE-2025-49844: the collector could free the name of a chunk that is being parsed. Keep it on the stack.
    fix(
        "lparser.c",
        "luaX_setinput(L, &lexstate, z, luaS_new(L, name));",
        "luaD_checkstack(L, 2); setsvalue2s(L, L->top, luaS_new(L, name)); L->top++;
         luaX_setinput(L, &lexstate, z, rawtsvalue(L->top - 1));",
    ),
    fix("lparser.c", "lua_assert(funcstate.prev == NULL);", "L->top--;"),
    // CVE-2025-46817: the number of results of `unpack`, and an index of a table, could overflow.
    fix(
        "lbaselib.c",
        "n = e - i + 1;  /* number of elements */",
        "n = (long long)e - i + 1 + lua_gettop(L) > 8000 ? 0 : e - i + 1;",
    ),
    fix(
        "ltable.c",
        "if (cast(unsigned int, key-1) < cast(unsigned int, t->sizearray))",
        "if (key > 0 && key <= t->sizearray)",
    ),
    // `unpack` may fill 8,000 slots, as in Redis. Functions written in Rust need a few more.
    fix("luaconf.h", "#define LUAI_MAXCSTACK\t8000", "#define LUAI_MAXCSTACK 8192"),
    // CVE-2025-46819: the length of the delimiter of a long string could overflow.
    fix(
        "llex.c",
        "    count++;",
        r#"if (++count > MAX_INT / 4) luaX_lexerror(ls, "invalid long string delimiter", 0);"#,
    ),
    // Lua does not check compiled chunks, so they could do anything. Everything is parsed as text.
    fix("ldo.c", "((c == LUA_SIGNATURE[0]) ? luaU_undump : luaY_parser)", "luaY_parser"),
    // Hash all bytes of a string. Otherwise, long strings that differ in a few bytes all collide.
    fix("lstring.c", "size_t step = (l>>5)+1;", "size_t step = 1;"),
    // Read-only tables: a flag, the function that sets it, and a check wherever a table can be changed.
    fix("lobject.h", "  lu_byte lsizenode;", "  lu_byte is_read_only; lu_byte lsizenode;"),
    fix("ltable.c", "t->flags = cast_byte(~0);", "t->flags = cast_byte(~0); t->is_read_only = 0;"),
    fix(
        "ltable.h",
        "#define gnode(t,i)",
        "#define check_writable(L,t) \\
           { if ((t)->is_read_only) luaG_runerror(L, \"Attempt to modify a readonly table\"); }
         #define gnode(t,i)",
    ),
    fix(
        "lapi.c",
        "LUA_API void lua_settable (",
        r#"int plait_set_read_only (lua_State *L) {
             if (!lua_istable(L, 1)) luaG_runerror(L, "only a table can be read-only");
             hvalue(index2adr(L, 1))->is_read_only = cast_byte(lua_toboolean(L, 2));
             lua_settop(L, 1);
             return 1;
           }
           LUA_API void lua_settable ("#,
    ),
    fix(
        "lvm.c",
        "TValue *oldval = luaH_set(L, h, key);",
        "TValue *oldval; check_writable(L, h); oldval = luaH_set(L, h, key);",
    ),
    fix(
        "lapi.c",
        "setobj2t(L, luaH_set(L, hvalue(t),",
        "check_writable(L, hvalue(t)); setobj2t(L, luaH_set(L, hvalue(t),",
    ),
    fix(
        "lapi.c",
        "setobj2t(L, luaH_setnum(L, hvalue(o),",
        "check_writable(L, hvalue(o)); setobj2t(L, luaH_setnum(L, hvalue(o),",
    ),
    fix(
        "lapi.c",
        "hvalue(obj)->metatable = mt;",
        "check_writable(L, hvalue(obj)); hvalue(obj)->metatable = mt;",
    ),
];
