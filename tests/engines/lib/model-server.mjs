/** A mock of OpenAI's API, of a token endpoint and of an API that checks these tokens. */
import { once } from 'node:events';
import http from 'node:http';
import { text } from 'node:stream/consumers';

/** The chunks of every answer. The prompts `cut off`, `broken`, `refused` and `empty` change it. */
export const CHUNKS = ['The ', 'tide ', 'is ', 'high.'];

/** Returns the embedding of a text. */
export function vectorOf(input) {
  return Float32Array.from({ length: 1536 }, (_, at) => Math.sin(input.length * (at + 1)) / 30);
}

const USAGE = { prompt_tokens: 3, completion_tokens: 4, total_tokens: 7 };

function sendJson(response, body, status = 200) {
  response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
}

/** The mock server, which records its requests. */
export class ModelServer {
  #server = http.createServer({ keepAliveTimeout: 0 }, (request, response) =>
    this.#answer(request, response),
  );

  static async start() {
    const one = new ModelServer();
    await once(one.#server.listen(0, '127.0.0.1'), 'listening');
    one.url = `http://127.0.0.1:${one.#server.address().port}`;
    return one;
  }

  /** To be called before each test. */
  reset() {
    // The prompts of all completions, and the inputs of all requests for embeddings.
    this.prompts = [];
    this.inputs = [];
    // How many tokens were issued. The API accepts those from `firstValid` on.
    this.tokens = 0;
    this.firstValid = 1;
    // A stream waits for this after its first chunk, and a transcript or a 401 before it is sent.
    this.hold = async () => undefined;
  }

  close() {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  async #answer(request, response) {
    const body = await text(request);
    if (request.url === '/v1/chat/completions') {
      await this.#complete(JSON.parse(body), response);
    } else if (request.url === '/v1/embeddings') {
      this.#embed(JSON.parse(body), response);
    } else if (request.url === '/v1/audio/transcriptions') {
      const [, words] = /filename=.*?\r\n\r\n(.*?)\r\n/s.exec(body);
      this.prompts.push(words);
      await this.hold();
      sendJson(response, { text: words });
    } else if (request.url === '/token') {
      sendJson(response, { access_token: `${++this.tokens}`, expires_in: 1000 });
    } else {
      const token = Number(request.headers.authorization.replace('Bearer ', ''));
      const isValid = token >= this.firstValid;
      if (!isValid) await this.hold();
      sendJson(response, { token }, isValid ? 200 : 401);
    }
  }

  async #complete({ model, messages, stream, response_format: format }, response) {
    const prompt = messages[0].content;
    this.prompts.push(prompt);
    if (prompt === 'refused') {
      sendJson(response, { error: { message: 'no credit' } }, 400);
      return;
    }
    const head = { id: 'chat-1', created: 1, model };
    const reason = prompt === 'cut off' ? 'length' : 'stop';
    const chunks = prompt === 'empty' ? [''] : CHUNKS;
    if (!stream) {
      // With a JSON schema, answer with an object that maps each field to its index in the schema.
      const fields = Object.keys(format?.json_schema.schema.properties ?? {});
      const object = Object.fromEntries(fields.map((name, at) => [name, at]));
      const content = format ? JSON.stringify(object) : chunks.join('');
      const message = { role: 'assistant', content };
      const choices = [{ index: 0, message, finish_reason: reason }];
      sendJson(response, { ...head, choices, usage: USAGE });
      return;
    }
    const send = (delta, end = null) => {
      const choices = [{ index: 0, delta, finish_reason: end }];
      response.write(`data: ${JSON.stringify({ ...head, choices })}\n\n`);
    };
    response.writeHead(200, { 'content-type': 'text/event-stream' });
    send({ role: 'assistant', content: chunks[0] });
    await this.hold(response);
    if (prompt !== 'broken') {
      for (const content of chunks.slice(1)) send({ content });
      send({}, reason);
      response.write('data: [DONE]\n\n');
    }
    response.end();
  }

  #embed({ model, input, encoding_format: format }, response) {
    this.inputs.push(input);
    const data = input.map((one, index) => {
      const vector = vectorOf(one);
      const embedding =
        format === 'base64' ? Buffer.from(vector.buffer).toString('base64') : [...vector];
      return { object: 'embedding', index, embedding };
    });
    // Only `index` says which text a vector belongs to.
    sendJson(response, { object: 'list', model, data: data.reverse(), usage: USAGE });
  }
}
