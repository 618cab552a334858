// Throwaway Kafka clusters for tests. Each one is a process of `ottla serve --throwaway`. index.d.ts documents the API.
"use strict";

const { spawn } = require("node:child_process");
const { readFileSync } = require("node:fs");
const { join } = require("node:path");
const { createInterface } = require("node:readline");

const binary = join(__dirname, "bin", "ottla");

/** Such a KEY=VALUE goes through the environment, because the binary refuses a secret among its arguments. */
const mayBeSecret = /^[^=]*(password|passphrase|secret|token|credentials?|key|jaas\.config|users)=|:\/\/.*[@?]/;
/** The binary resolves a reference to a variable or a file in an argument, but not within a variable's value. */
const reference = /\$\{[^}:]*:[^}]*\}/;

/** The ottla process, which answers its start and each command with one line of JSON. */
class Server {
  #child;
  #lines;
  #timeoutMs;
  /** The end of standard error. */
  #warnings = "";
  /** @type {Promise<string>} Resolves to how the process ended. */
  #ended;
  /** @type {Promise<unknown>} The latest command, after which the next one is sent. */
  #previous = Promise.resolve();
  /** The number of calls that wait for the process. */
  #waiting = 0;

  /**
   * @param {string[]} args
   * @param {Record<string, string | undefined>} env
   * @param {number} timeoutMs
   */
  constructor(args, env, timeoutMs) {
    const child = spawn(binary, args, { env });
    this.#child = child;
    this.#timeoutMs = timeoutMs;
    this.#lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    this.#ended = new Promise((resolve) => {
      child.on("error", (error) => resolve(error.message));
      child.on("close", (status, signal) => resolve(signal ?? `exit status ${status}`));
    });
    child.stdin.on("error", () => {}); // answer() reports how the process ended
    child.stderr.setEncoding("utf8").on("data", (text) => {
      this.#warnings = (this.#warnings + text).slice(-4000);
      process.stderr.write(text);
    });
    this.#countWaiting(0);
  }

  /**
   * ottla keeps this process alive only while a call waits: a test that forgets stop() must not hang its runner.
   * @param {number} change
   */
  #countWaiting(change) {
    const before = this.#waiting;
    this.#waiting += change;
    const child = this.#child;
    const handles = /** @type {{ref?(): void, unref?(): void}[]} */ ([child, child.stdin, child.stdout, child.stderr]);
    // Bun's stdin lacks these methods, and its other pipes need one unref() for each ref().
    for (const handle of handles) {
      if (this.#waiting === 0) handle.unref?.();
      else if (before === 0) handle.ref?.();
    }
  }

  /**
   * Resolves as the promise does, or to undefined after the timeout.
   * @template T
   * @param {number} timeoutMs
   * @param {Promise<T>} promise
   * @returns {Promise<T | undefined>}
   */
  async #within(timeoutMs, promise) {
    this.#countWaiting(1);
    // Fake timers replace setTimeout, but not this clock.
    const cell = new Int32Array(new SharedArrayBuffer(4));
    const timeout = Promise.resolve(Atomics.waitAsync(cell, 0, 0, timeoutMs).value).then(() => undefined);
    try {
      return await Promise.race([promise, timeout]);
    } finally {
      Atomics.notify(cell, 0);
      this.#countWaiting(-1);
    }
  }

  /**
   * Returns the next answer. Without one it stops the cluster: a late answer would go to the next command.
   * @param {string} action
   * @param {number} waitMs How long the command itself may wait.
   * @returns {Promise<unknown>}
   */
  async answer(action, waitMs = 0) {
    const timeoutMs = this.#timeoutMs + waitMs;
    const line = await this.#within(timeoutMs, this.#lines.next());
    if (line && !line.done) {
      return JSON.parse(line.value);
    }
    await this.stop();
    const cause = line ? await this.#ended : `no answer in ${timeoutMs} ms`;
    throw new Error(`ottla: ${action}: ${cause}\n${this.#warnings}`.trimEnd());
  }

  /**
   * Sends all fields, with their names in snake case, so that the binary refuses a misspelt one.
   * @param {string} verb
   * @param {{timeoutMs?: number, [name: string]: unknown}} fields
   */
  command(verb, fields = {}) {
    const named = Object.entries(fields).map(([name, value]) => [name.replace(/[A-Z]/g, "_$&").toLowerCase(), value]);
    const send = async () => {
      if (this.#child.killed) {
        throw new Error(`ottla: ${verb}: the cluster has stopped`);
      }
      this.#child.stdin.write(`${JSON.stringify({ ...Object.fromEntries(named), do: verb })}\n`);
      const answer = /** @type {Answer} */ (await this.answer(verb, fields.timeoutMs));
      if (answer.error !== undefined) {
        throw new Error(`ottla: ${verb}: ${answer.error}`);
      }
      return answer;
    };
    const done = this.#previous.then(send, send);
    this.#previous = done;
    return done;
  }

  /**
   * @param {string} verb
   * @param {Record<string, unknown>} fields
   * @returns {Promise<import("./index").Fault>}
   */
  async fault(verb, fields) {
    const { id } = await this.command(verb, fields);
    const end = async () => (await this.command("end", { id })).strikes;
    return {
      strikes: async () => (await this.command("strikes", { id })).strikes,
      end,
      [Symbol.asyncDispose]: async () => void (await end()),
    };
  }

  async stop() {
    this.#child.kill("SIGTERM");
    if ((await this.#within(this.#timeoutMs, this.#ended)) === undefined) {
      this.#child.kill("SIGKILL");
      throw new Error(`ottla did not stop in ${this.#timeoutMs} ms, and was killed`);
    }
  }
}

/**
 * @typedef {{key: string | null, value: string | null, headers: {key: string, value: string | null}[]}} Encoded
 * @typedef {Encoded & {partition: number, offset: number, timestamp: number}} EncodedRecord
 * @typedef {{error?: string, id: number, strikes: number, node: number, records: EncodedRecord[]}} Answer
 * @typedef {object} Ready
 * @property {string} bootstrap_servers
 * @property {string} http
 * @property {string} data
 * @property {import("./index").Node[]} nodes
 * @property {string} registry_url
 * @property {{librdkafka: Record<string, string>}} client_settings
 * @property {{ca_file: string, mechanism: string, username: string, password: string}} [security]
 */

/** @param {EncodedRecord} record */
function decodeRecord(record) {
  const decode = (/** @type {string | null} */ text) => (text === null ? null : Buffer.from(text, "base64"));
  const headers = record.headers.map(({ key, value }) => ({ key, value: decode(value) }));
  return { ...record, key: decode(record.key), value: decode(record.value), headers };
}

/**
 * Refuses a number or a string in the place of options, which JavaScript would spread to nothing.
 * @template {object} T
 * @param {T | undefined} options
 * @returns {Partial<T>}
 */
function checked(options) {
  if (options !== undefined && typeof options !== "object") {
    throw new TypeError(`ottla: options are an object with named fields, and not ${String(options)}`);
  }
  return options ?? {};
}

/** @param {{timeoutMs?: number} | undefined} wait */
const withTimeout = (wait) => ({ ...checked(wait), timeoutMs: wait?.timeoutMs ?? 30_000 });

/** @type {typeof import("./index").start} */
async function start(options) {
  const { nodes = 1, settings = {}, apply, secure, port, advertise, timeoutMs = 60_000, ...others } = checked(options);
  if (Object.keys(others).length > 0) {
    throw new TypeError(`ottla: start: unknown option ${Object.keys(others).join(", ")}`);
  }
  const args = ["serve", "--throwaway", `--nodes=${nodes}`];
  const env = { ...process.env };
  for (const [number, [key, value]] of Object.entries(settings).entries()) {
    let argument = String(value);
    if (mayBeSecret.test(`${key}=${argument}`) && !reference.test(argument)) {
      env[`SECRET_SETTING_${number}`] = argument;
      argument = `\${env:SECRET_SETTING_${number}}`;
    }
    args.push(`--set=${key}=${argument}`);
  }
  for (const [flag, value] of Object.entries({ apply, secure, port, advertise })) {
    if (value !== undefined) {
      args.push(`--${flag}=${value}`);
    }
  }
  const server = new Server(args, env, timeoutMs);
  const ready = /** @type {Ready} */ (await server.answer("start"));
  const brokers = ready.bootstrap_servers.split(",");
  /** @type {import("./index").Cluster["clientSettings"]} */
  const clientSettings = { kafkajs: { brokers }, librdkafka: ready.client_settings.librdkafka };
  let security;
  if (ready.security) {
    const { ca_file: caFile, mechanism, username, password } = ready.security;
    security = { caFile, mechanism, username, password };
    clientSettings.kafkajs.ssl = { ca: [readFileSync(caFile, "utf8")] };
    clientSettings.kafkajs.sasl = { mechanism: "scram-sha-512", username, password };
    // KafkaJS stores its login in this property. A copy for another user must not inherit the super user's.
    Object.defineProperty(clientSettings.kafkajs.sasl, "authenticationProvider", { writable: true, enumerable: false });
  }
  return {
    bootstrapServers: ready.bootstrap_servers,
    brokers,
    http: ready.http,
    data: ready.data,
    nodes: ready.nodes,
    registryUrl: ready.registry_url,
    clientSettings,
    security,
    kill: async (id) => void (await server.command("kill", { node: Number(id) })),
    restart: async (id) => void (await server.command("restart", { node: Number(id) })),
    fail: async (request, scope) => server.fault("fail", { request, ...checked(scope) }),
    delay: async (request, scope) => server.fault("delay", { request, ...checked(scope) }),
    loseResponse: async (request, scope) => server.fault("lose_response", { request, ...checked(scope) }),
    disconnect: async (request, scope) => server.fault("disconnect", { request, ...checked(scope) }),
    pause: (node) => server.fault("pause", { node }),
    cut: (node, other) => server.fault("cut", { node, other }),
    moveLeader: async (topic, move) => (await server.command("move_leader", { topic, ...checked(move) })).node,
    moveCoordinator: async (move) => (await server.command("move_coordinator", checked(move))).node,
    rebalance: async (group) => void (await server.command("rebalance", { group })),
    fence: async (transactionalId) => void (await server.command("fence", { transactionalId })),
    records: async (topic, wait) =>
      (await server.command("records", { topic, ...withTimeout(wait) })).records.map(decodeRecord),
    awaitCaughtUp: async (group, wait) =>
      void (await server.command("await_caught_up", { group, ...withTimeout(wait) })),
    reset: async () => void (await server.command("reset")),
    stop: () => server.stop(),
    [Symbol.asyncDispose]: () => server.stop(),
  };
}

module.exports = { binary, start };
