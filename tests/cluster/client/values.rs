//! Checks that Rust and JavaScript read each other's values through a node, for each table row in
//! values.md. The JavaScript expressions come from that page, and the Rust values are here.

use std::collections::BTreeMap;
use std::fmt::{Debug, Write};
use std::time::{Duration, UNIX_EPOCH};

use futures::future::LocalBoxFuture;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tidecache::cluster::{Client, ClientError, Codec, JsBytes, JsDate, JsMap, JsSet};

use crate::support::{Node, connected, javascript, options};

const PAGE: &str = include_str!("values.md");

#[derive(Debug, Serialize, Deserialize)]
struct User {
    name: String,
    age: Option<u8>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Row {
    id: u64,
    #[serde(flatten)]
    user: User,
}

#[derive(Debug, Serialize, Deserialize)]
struct Newtype(u8);

#[derive(Debug, Serialize, Deserialize)]
enum Shape {
    Dot,
    Circle(u8),
    Line(u8, u8),
    Square { side: u8 },
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Event {
    Login { at: JsDate, key: JsBytes },
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "t", content = "c")]
enum Adjacent {
    Count(u8),
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(untagged)]
enum Untagged {
    Number(u8),
    Text(String),
}

/// A Rust value of any type. It is stored twice: alone at a key, and inside an array at `KEY[]`.
trait Example {
    fn write<'a>(&'a self, cache: &'a Client, key: &'a str) -> LocalBoxFuture<'a, ()>;

    /// Reads both keys as this value's type, and returns the errors. Panics if it reads a different
    /// value.
    fn read<'a>(&'a self, cache: &'a Client, key: &'a str) -> LocalBoxFuture<'a, Vec<ClientError>>;
}

impl<T: Serialize + DeserializeOwned + Debug> Example for T {
    fn write<'a>(&'a self, cache: &'a Client, key: &'a str) -> LocalBoxFuture<'a, ()> {
        Box::pin(async move {
            cache.set(key, self).await.unwrap();
            cache.set(&format!("{key}[]"), &[self]).await.unwrap();
        })
    }

    fn read<'a>(&'a self, cache: &'a Client, key: &'a str) -> LocalBoxFuture<'a, Vec<ClientError>> {
        Box::pin(async move {
            let inside = cache.get::<[T; 1]>(&format!("{key}[]")).await;
            let found = [cache.get(key).await, inside.map(|array| array.map(|[item]| item))];
            // Compare the `Debug` output, in which -0 differs from 0 and NaN equals NaN.
            let check = |found: Option<T>| {
                assert_eq!(format!("{found:?}"), format!("{:?}", Some(self)), "{key}");
            };
            found.into_iter().filter_map(|found| found.map(check).err()).collect()
        })
    }
}

/// A table row: the text of the cell that identifies it, and its Rust value.
type Line = (&'static str, Box<dyn Example>);

fn line(name: &'static str, value: impl Example + 'static) -> Line {
    (name, Box::new(value))
}

fn text(text: &str) -> String {
    text.into()
}

fn ada(age: Option<u8>) -> User {
    User { name: text("Ada"), age }
}

fn same_in_both() -> Vec<Line> {
    let shapes = [Shape::Dot, Shape::Circle(2), Shape::Line(1, 2), Shape::Square { side: 3 }];
    let floats = [0.1 + 0.2, 1.0, 5e-324, -0.0, f64::NAN, f64::NEG_INFINITY];
    let letters = BTreeMap::from([(text("a"), 1), (text("b"), 2)]);
    vec![
        line("`String`, `str`", text("tide 🌊\n")),
        line("`char`", 'é'),
        line("`bool`", true),
        line("an integer within ±(2^53 − 1)", 1 - (1_i64 << 53)),
        line("an integer beyond that, also `i128` and `u128`", (1_u64 << 53, i128::MIN, u128::MAX)),
        line("`f64`", floats),
        line("`f32`", 0.1_f32),
        line("`()`, a unit struct, `None`", None::<u8>),
        line("`Some(value)`, `Box`, a newtype struct", Some(Box::new(Newtype(7)))),
        line("`Some(None)`, `Some(())`", Some(None::<u8>)),
        line("`Vec`, an array, a set, also of `u8`", vec![1_u8, 2, 3]),
        line("a tuple, a tuple struct", (text("high"), 410)),
        line("a struct", ada(None)),
        line("a struct with `flatten`", Row { id: 1, user: ada(Some(36)) }),
        line("a map with strings as keys, or an empty one", letters),
        line("a map with other keys", BTreeMap::from([(1, text("one"))])),
        line("a map with the key `__proto__`", BTreeMap::from([(text("__proto__"), 1)])),
        line("an enum", shapes),
        line("an enum with `tag`", Event::Login { at: JsDate(UNIX_EPOCH), key: JsBytes(vec![1]) }),
        line("an enum with `tag` and `content`", Adjacent::Count(1)),
        line("an `untagged` enum", [Untagged::Number(1), Untagged::Text(text("one"))]),
        line("`serde_json::Value`", json!({ "a": [1, 1.5, null, "x"] })),
        line("`SystemTime`", UNIX_EPOCH + Duration::new(1, 5)),
        line("`JsDate`", JsDate(UNIX_EPOCH + Duration::from_millis(1_709_208_000_123))),
        line("`JsSet<T>` of any sequence", JsSet(['a', 'b'])),
        line("`JsMap<T>` of a map or of pairs", JsMap(vec![('b', 1), ('a', 2)])),
        line("`JsBytes`, `serialize_bytes`", JsBytes(vec![0, 255])),
    ]
}

fn also_read() -> Vec<Line> {
    let sparse: Vec<_> = (0..50).map(|index| (index == 49).then_some(1)).collect();
    vec![
        line("any integer that holds it", (1_u64 << 60, 5_u8, 0_i32)),
        line("a struct; `undefined` counts as missing", ada(None)),
        line("a struct or a map", ada(None)),
        line("a map with integers as keys", BTreeMap::from([(1, text("one"))])),
        line("any map", BTreeMap::from([('a', 1)])),
        line("a sequence of pairs", vec![('a', 1)]),
        line("any sequence", vec![1, 2]),
        line("`Vec<Option<T>>`", vec![Some(1), None, None]),
        line("`Vec<Option<T>>`, up to 2^20 items", sparse),
        line("`String`, in RFC 3339", text("1970-01-01T00:00:01.500Z")),
        line("`SystemTime`, from 1970 on", UNIX_EPOCH + Duration::from_millis(1500)),
        line("`Vec<u8>`", vec![1_u8, 2]),
        line("`String`, also what `redis-cli` wrote", text("é")),
        line("a sequence of integers", vec![-2, 3]),
        line("a sequence of floats", vec![1.5, f64::NAN]),
        line("`Vec<i64>`", vec![i64::MIN, 1]),
        line("`JsBytes`, as all binary data", JsBytes(vec![1, 2])),
        line("a sequence of bytes", vec![0_u8, 0]),
        line("the primitives", (1, 'a', true)),
        line("their text", [text("https://a.example/"), text("b=c")]),
        line("a copy for each reference", json!([{ "a": 1 }, { "a": 1 }])),
    ]
}

fn not_read() -> Vec<Line> {
    vec![
        line("`u32`", 0_u32),
        line("`u128`", 0_u128),
        line("a struct with more fields", ada(None)),
        line("`String`", String::new()),
        line("`JsDate`", JsDate(UNIX_EPOCH)),
        line("a type that follows the cycle", Value::Null),
        line("`Vec<Vec<u8>>`", Vec::<Vec<u8>>::new()),
    ]
}

/// Returns the cells of each row of the table below `heading`, paired with the row's `Line`. Panics
/// unless the cells in `column` equal the names of `lines`.
fn table(heading: &str, column: usize, lines: Vec<Line>) -> Vec<(Vec<&'static str>, Line)> {
    let after = PAGE.split_once(&format!("### {heading}\n")).expect("the heading is there").1;
    let rows = after.lines().skip_while(|row| !row.starts_with("|-")).skip(1);
    let rows = rows.take_while(|row| row.starts_with('|'));
    let rows: Vec<Vec<_>> =
        rows.map(|row| row.split('|').skip(1).map(str::trim).collect()).collect();
    let documented: Vec<_> = rows.iter().map(|cells| cells[column]).collect();
    assert_eq!(documented, lines.iter().map(|line| line.0).collect::<Vec<_>>());
    rows.into_iter().zip(lines).collect()
}

#[tokio::test]
async fn each_row_of_the_value_tables_holds_between_rust_and_javascript() {
    check_tables(false).await;
}

#[tokio::test]
async fn each_row_of_the_value_tables_holds_if_javascript_uses_the_compact_option() {
    check_tables(true).await;
}

async fn check_tables(compact: bool) {
    let same = table("Which Rust type is which JavaScript value", 0, same_in_both());
    let also = table("What else Rust reads", 1, also_read());
    let refused = table("What Rust does not read", 1, not_read());
    let nodes = [Node::start(&[])];
    let cache = connected(options(&nodes)).await;
    let mut script = format!("const compact = {compact};");
    script.push_str(
        "const cache = new DistributedCache({ nodes: urls, WebSocket, timeout: '1m', compact });
        const write = async (key, value) => {
            await cache.set(key, value);
            await cache.set(`${key}[]`, [value]);
        };
        const read = async (key, value) => {
            const found = [key, await cache.get(key), await cache.get(`${key}[]`)];
            assert.deepEqual(found, [key, value, [value]]);
        };",
    );
    let mut call = |function: &str, key: &str, cell: &str| {
        write!(script, "await {function}({key:?}, {});", cell.trim_matches('`')).unwrap();
    };
    for (lines, written) in [(&same, 2), (&also, 0)] {
        for (cells, (name, value)) in lines {
            value.write(&cache, &format!("rust {written} {name}")).await;
            call("read", &format!("rust {written} {name}"), cells[2]);
            call("write", &format!("js {written} {name}"), cells[written]);
        }
    }
    for (cells, (name, _)) in &refused {
        call("write", name, cells[0]);
    }
    javascript(&nodes, &(script + "await cache.close();")).await;

    for (lines, written) in [(&same, 2), (&also, 0)] {
        for (_, (name, value)) in lines {
            assert_eq!(value.read(&cache, &format!("js {written} {name}")).await, []);
            assert_eq!(value.read(&cache, &format!("rust {written} {name}")).await, []);
        }
    }
    for (cells, (name, value)) in &refused {
        let errors = value.read(&cache, name).await;
        let says = |error: &ClientError| error.to_string().contains(cells[2].trim_matches('`'));
        assert!(errors.len() == 2 && errors.iter().all(says), "{name}: {errors:?}");
    }
}

#[tokio::test]
async fn javascript_copies_json_far_dates_and_every_typed_array_for_rust() {
    let nodes = [Node::start(&[])];
    let cache = connected(options(&nodes)).await;
    let plain = connected(options(&nodes).codec(Codec::Json)).await;
    let value =
        json!({ "text": "\"\\\n\u{1}<\u{2028}😀", "numbers": [0.1, 1e20, -7], "__proto__": 1 });
    plain.set("json", &value).await.unwrap();
    let far = Duration::from_hours(100_000_000 * 24);
    let dates = [UNIX_EPOCH - far, UNIX_EPOCH + far, UNIX_EPOCH + Duration::new(1, 999_999_999)];
    cache.set("dates", &dates.map(JsDate)).await.unwrap();
    let script = "const options = { nodes: urls, WebSocket, timeout: '1m' };
        const cache = new DistributedCache(options);
        const plain = new DistributedCache({ ...options, codec: jsonCodec });
        await plain.set('json copy', await plain.get('json'));
        await cache.set('dates copy', await cache.get('dates'));
        const classes = [Int8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array,
            Uint32Array, Float32Array, Float64Array];
        const arrays = classes.map((Class) => Class.of(1, -1));
        arrays.push(BigInt64Array.of(1n, -1n), BigUint64Array.of(1n, -1n));
        for (const [at, array] of arrays.entries()) await cache.set(`${at}`, array);
        await cache.set('arrays', arrays);
        await Promise.all([cache.close(), plain.close()]);";
    javascript(&nodes, script).await;

    assert_eq!(plain.get("json copy").await, Ok(Some(value)));
    let dates = [dates[0], dates[1], UNIX_EPOCH + Duration::from_millis(1999)];
    assert_eq!(cache.get("dates copy").await, Ok(Some(dates.map(JsDate))));
    let arrays = [-1, 0, -1, u16::MAX.into(), -1, u32::MAX.into(), -1, -1, -1, u64::MAX.into()];
    let arrays: [[i128; 2]; 10] = arrays.map(|last| [1, last]);
    assert_eq!(cache.get("arrays").await, Ok(Some(arrays)));
    let each = cache.get_many((0..10).map(|at| at.to_string())).await;
    assert_eq!(each, Ok(arrays.map(Some).to_vec()));
}

#[tokio::test]
async fn a_value_with_a_custom_javascript_type_is_an_error_and_is_not_deleted() {
    /// This type ignores all fields, so any example that is an object could deserialize to it.
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Empty {}
    let nodes = [Node::start(&[])];
    let with_cache = |script: &str| {
        format!(
            "const {{ EXAMPLES, TYPES: types }} =
                await import('./tests/lib/caches/value-types.mjs');
            const cache = new DistributedCache({{ nodes: urls, WebSocket, timeout: '1m', types }});
            for (const {{ about, value }} of EXAMPLES) {script};
            await cache.close();"
        )
    };
    let write = with_cache("await cache.set(about, value), console.log(about)");
    let (keys, cache) = (javascript(&nodes, &write).await, connected(options(&nodes)).await);
    let lenient = connected(options(&nodes).load_when_unavailable(true)).await;
    for key in keys.lines() {
        for error in [
            cache.get::<Value>(key).await.unwrap_err(),
            cache.get::<String>(key).await.unwrap_err(),
            cache.get::<Empty>(key).await.unwrap_err(),
            cache.get_with(key, async { Empty {} }).await.unwrap_err(),
        ] {
            assert_eq!(error.code(), "ERR_CACHE_SERIALIZATION");
            assert!(error.to_string().contains("the option `types`"), "{error}");
        }
        assert_eq!(lenient.get_with(key, async { 1 }).await, Ok(1));
    }
    assert!(lenient.stats().undecodable >= 4);
    javascript(&nodes, &with_cache("assert.deepEqual(await cache.get(about), value)")).await;
}
