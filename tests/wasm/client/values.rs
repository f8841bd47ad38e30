//! Round trips of JavaScript values through nodes, and the cases in which a page handles Rust
//! values differently from a native client.

use std::assert_matches;
use std::time::{Duration, UNIX_EPOCH};

use js_sys::Function;
use tidecache::cluster::{Client, ClientError, Codec, JsBytes, JsDate, JsMap, JsSet};
use wasm_bindgen::JsValue;
use wasm_bindgen_test::wasm_bindgen_test;

use super::nodes::{Nodes, TIMEOUT};

/// JavaScript code that describes a value as text, including classes, array holes and shared
/// references.
const DESCRIBE: &str = "
    const seen = new Map();
    const describe = (value) => {
        if (typeof value === 'string') return JSON.stringify(value);
        if (Object(value) !== value) return typeof value + (Object.is(value, -0) ? '-0' : value);
        if (seen.has(value)) return `#${seen.get(value)}`;
        seen.set(value, seen.size);
        const kind = value.constructor?.name;
        const parts = kind === 'ArrayBuffer' ? new Uint8Array(value)
            : kind === 'DataView' ? new Uint8Array(value.buffer, value.byteOffset, value.byteLength)
            : kind === 'Array' ? [value.length, ...Object.entries(value).flat()]
            : kind === 'Object' || kind === undefined ? Object.entries(value).flat()
            : value[Symbol.iterator] ? value : [kind === 'URL' ? value.href : value.valueOf()];
        return `${kind}(${Array.from(parts, describe)})`;
    };
    return describe(value);";

fn js(expression: &str) -> JsValue {
    Function::new_no_args(&format!("return {expression}")).call0(&JsValue::NULL).expect(expression)
}

fn describe(value: &JsValue) -> Option<String> {
    let text = Function::new_with_args("value", DESCRIBE).call1(&JsValue::NULL, value);
    text.expect("it is described").as_string()
}

async fn assert_stored(client: &Client, expression: &str) {
    let found = client.get_js("k").await.expect(expression).expect("it is stored");
    assert_eq!(describe(&found), describe(&js(expression)), "{expression}");
}

fn json_client(nodes: &Nodes) -> Client {
    let options = Client::builder().nodes(nodes.addresses()).codec(Codec::Json);
    options.timeout(TIMEOUT).build().expect("the options are valid")
}

#[wasm_bindgen_test]
async fn javascript_values_survive_a_round_trip() {
    let nodes = Nodes::new();
    let client = nodes.client();
    assert_eq!(client.get_js("k").await, Ok(None));
    for value in [
        r"'\ufeff tide 🌊 \ufffd'",
        r"'\ud800'",
        "null",
        "-0",
        "[true, 0, -0, NaN, -Infinity, -0.1, 2 ** 53, 1e21, 5e-324, undefined]",
        "[1n, -(2n ** 200n), 2n ** 40000n, -(2n ** 40000n)]",
        "[new Date(-1), new Date(8.64e15), new Date(NaN)]",
        "new Map([[{ a: 1 }, new Set([1, 'a', NaN])], [1, undefined]])",
        r"{ a: undefined, 1: 2, '\udc00': { __proto__: null, b: [] } }",
        "[{ 1000: 1 }, { 4294967294: 2 }]",
        "[[1, , 3], Array(1000)]",
        "Uint8Array.of(1, 2, 3).subarray(1)",
        "Float64Array.of(0.1, NaN)",
        "BigInt64Array.of(-1n)",
        "Uint8Array.of(1, 2).buffer",
        "new DataView(Uint8Array.of(1, 2, 3).buffer, 1, 1)",
        "[Object(1), Object('a'), Object(false), Object(1n), Object(NaN)]",
        "[new URL('https://a.example/b'), new URLSearchParams('c=d')]",
        "((shared) => [shared, shared, shared.self = shared])({})",
    ] {
        for expression in [value, &format!("[{value}]")] {
            client.set_js("k", &js(expression)).await.expect(expression);
            assert_stored(&client, expression).await;
        }
    }
}

#[wasm_bindgen_test]
async fn set_js_rejects_values_that_would_not_survive_a_round_trip() {
    let nodes = Nodes::new();
    let (structured, json) = (nodes.client(), json_client(&nodes));
    let never = [
        "undefined",
        "[() => 1]",
        "[Symbol()]",
        "{ [Symbol()]: 1 }",
        "/a/",
        "new (class Point {})()",
        "new Error()",
        "Promise.resolve()",
        "JSON.parse('{\"__proto__\": 1}')",
        "{ get a() { throw new Error(); } }",
        "{ [Symbol.toStringTag]: 'Map' }",
        "Array(2 ** 20 + 1)",
    ];
    let not_json =
        ["new Date()", "[1n]", "[NaN]", "[undefined]", "new Set()", "((a) => a[0] = a)([])"];
    for (client, values) in [(&structured, &never[..]), (&json, &not_json)] {
        for value in values {
            let result = client.set_js("k", &js(value)).await;
            assert_matches!(result, Err(ClientError::Value { .. }), "{value}");
        }
    }
}

#[wasm_bindgen_test]
async fn rust_and_javascript_in_one_page_read_each_others_values() {
    let nodes = Nodes::new();
    let client = nodes.client();
    let date = JsDate(UNIX_EPOCH + Duration::from_millis(1500));
    let value = (date, JsMap(vec![('a', 0.1_f32)]), JsSet([u64::MAX]), JsBytes(vec![7]));
    let expression =
        "[new Date(1500), new Map([['a', 0.1]]), new Set([2n ** 64n - 1n]), Uint8Array.of(7)]";
    client.set("k", &value).await.expect("it is stored");
    assert_stored(&client, expression).await;
    client.set_js("k", &js(expression)).await.expect("it is stored");
    assert_eq!(client.get("k").await, Ok(Some(value)));
}

#[wasm_bindgen_test]
async fn floats_return_exactly_with_both_codecs() {
    let nodes = Nodes::new();
    let bits = (1..500).map(|at: u64| at.wrapping_mul(0x9E37_79B9_7F4A_7C15));
    let mut floats: Vec<_> =
        bits.map(|bits| (f64::from_bits(bits), f32::from_bits(bits as u32))).collect();
    floats.retain(|(long, short)| long.is_finite() && short.is_finite());
    floats.extend([(-0.0, -0.0), (1e20, 7.038_531e-26), (f64::MAX, f32::MAX), (5e-324, 1e-45)]);
    let value = (floats, serde_json::json!([1, 1.0, -1.0]));
    for client in [nodes.client(), json_client(&nodes)] {
        client.set("k", &value).await.expect("it is stored");
        let found: Option<(Vec<(f64, f32)>, serde_json::Value)> =
            client.get("k").await.expect("it is read");
        assert_eq!(format!("{found:?}"), format!("{:?}", Some(&value)));
    }
}

#[wasm_bindgen_test]
async fn json_is_read_as_json_parse_reads_it() {
    let nodes = Nodes::new();
    let client = json_client(&nodes);
    let expression = r#"JSON.parse('{"__proto__": {"a": 1}, "b": [1e20, "c", null]}')"#;
    client.set_js("k", &js(expression)).await.expect("it is stored");
    assert_stored(&client, expression).await;
}
