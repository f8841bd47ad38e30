// Written by `cargo xtask numbers`.
// Change src/cluster/client/value/compact.rs.

/**
 * The kinds of items. Those from `FLOAT` on are numbered, and a `REFERENCE` repeats one of them.
 * Those from `ARRAY` on contain other items.
 */
export const CONSTANT = 0;
export const INTEGER = 1;
export const STRING = 2;
export const REFERENCE = 3;
export const FLOAT = 4;
export const BIGINT = 5;
export const DATE = 6;
export const BYTES = 7;
export const ARRAY = 8;
export const SET = 9;
export const MAP = 10;
export const OBJECT = 11;
export const BARE_OBJECT = 12;
export const TYPED = 13;
/** With four bits for the kind, smaller numbers fit into a signed 32-bit integer. */
export const NUMBERS_END = 134217728;
/** How many containers may be nested, so that no reader runs out of stack. */
export const NESTING_MAX = 100;
/** The digits of the longest `BigInt`; enough for 128 bits. */
export const DIGITS_MAX = 39;
/**
 * A value may cost `BUDGET_PER_BYTE` times its length, plus `BUDGET_BASE`. The costs are about the
 * bytes that V8 allocates.
 */
export const BUDGET_PER_BYTE = 60;
export const BUDGET_BASE = 1048576;
export const JSON_BYTE_COST = 32;
/** The cost of a number, a `BigInt`, or a value of a type. */
export const BOX_COST = 64;
export const DATE_COST = 128;
export const BYTES_COST = 320;
export const ARRAY_COST = 64;
export const ARRAY_ITEM_COST = 8;
/** The cost of a `Set` or a `Map`. */
export const TABLE_COST = 208;
export const TABLE_ITEM_COST = 40;
export const OBJECT_COST = 64;
export const BARE_OBJECT_COST = 208;
export const NAME_COST = 48;
/**
 * The cost of a name in a *small* object: one with a prototype, without a name of digits, and with
 * at most `SMALL_NAMES_MAX` names. Others may become hash tables.
 */
export const SMALL_NAME_COST = 16;
export const SMALL_NAMES_MAX = 16;
/** What an object costs more if it has a name of digits, which needs a second table. */
export const INDEXES_COST = 176;
