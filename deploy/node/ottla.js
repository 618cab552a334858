// Throwaway Kafka clusters for tests. Each one is a process of `ottla serve --throwaway`. index.d.ts documents the API.
"use strict";

const { spawn } = require("node:child_process");
const { join } = require("node:path");
const { createInterface } = require("node:readline");

const binary = join(__dirname, "bin", "ottla");

/** Such a KEY=VALUE goes through the environment, because the binary refuses a secret among its arguments. */
const mayBeSecret = /^[^=]*(password|passphrase|secret|token|credentials?|key|jaas\.config|users)=|:\/\/.*[@?]/;

/**
 * Resolves as the promise does, or to undefined after the timeout. The timer keeps this process alive meanwhile.
 * @template T
 * @param {number} timeoutMs
 * @param {Promise<T>} promise
 * @returns {Promise<T | undefined>}
 */
function within(timeoutMs, promise) {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => resolve(undefined), timeoutMs);
    promise.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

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
    // A test that forgets stop() must not hang its runner. ottla ends when its parent does.
    child.unref();
    for (const pipe of [child.stdin, child.stdout, child.stderr]) {
      /** @type {import("node:net").Socket} */ (pipe).unref();
    }
  }

  /**
   * Returns the next answer. Without one it stops the cluster: a late answer would go to the next command.
   * @param {string} action
   * @returns {Promise<unknown>}
   */
  async answer(action) {
    const line = await within(this.#timeoutMs, this.#lines.next());
    if (line && !line.done) {
      return JSON.parse(line.value);
    }
    await this.stop();
    const cause = line ? await this.#ended : `no answer in ${this.#timeoutMs} ms`;
    throw new Error(`ottla: ${action}: ${cause}\n${this.#warnings}`.trimEnd());
  }

  /** @param {string} line */
  command(line) {
    const send = async () => {
      if (this.#child.killed) {
        throw new Error(`ottla: ${line}: the cluster has stopped`);
      }
      this.#child.stdin.write(`${line}\n`);
      const { error } = /** @type {{error?: string}} */ (await this.answer(line));
      if (error !== undefined) {
        throw new Error(`ottla: ${line}: ${error}`);
      }
    };
    const done = this.#previous.then(send, send);
    this.#previous = done;
    return done;
  }

  async stop() {
    this.#child.kill("SIGTERM");
    if ((await within(this.#timeoutMs, this.#ended)) === undefined) {
      this.#child.kill("SIGKILL");
      throw new Error(`ottla did not stop in ${this.#timeoutMs} ms, and was killed`);
    }
  }
}

/** @typedef {{bootstrap_servers: string, http: string, data: string, nodes: import("./index").Node[]}} Ready */

/** @type {typeof import("./index").start} */
async function start({ nodes = 1, settings = {}, apply, timeoutMs = 60_000 } = {}) {
  const args = ["serve", "--throwaway", `--nodes=${nodes}`];
  const env = { ...process.env };
  for (const [number, [key, value]] of Object.entries(settings).entries()) {
    let argument = String(value);
    if (mayBeSecret.test(`${key}=${argument}`) && !argument.includes("${")) {
      env[`SECRET_SETTING_${number}`] = argument;
      argument = `\${env:SECRET_SETTING_${number}}`;
    }
    args.push(`--set=${key}=${argument}`);
  }
  if (apply !== undefined) {
    args.push(`--apply=${apply}`);
  }
  const server = new Server(args, env, timeoutMs);
  const ready = /** @type {Ready} */ (await server.answer("start"));
  return {
    bootstrapServers: ready.bootstrap_servers,
    brokers: ready.bootstrap_servers.split(","),
    http: ready.http,
    data: ready.data,
    nodes: ready.nodes,
    kill: (id) => server.command(`kill ${Number(id)}`),
    restart: (id) => server.command(`restart ${Number(id)}`),
    stop: () => server.stop(),
    [Symbol.asyncDispose]: () => server.stop(),
  };
}

module.exports = { binary, start };
