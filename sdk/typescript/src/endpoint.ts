import http from "node:http";
import https from "node:https";
import { isIP, type Socket } from "node:net";
import { connect, type ConnectionOptions } from "node:tls";
import { urlToHttpOptions } from "node:url";

import { invalid } from "./errors.js";
import { isUntrusted } from "./failure.js";
import { MAX_CLEANUPS_IN_FLIGHT } from "./queue.js";
import { MAX_CONNECTIONS, MAX_POLLS } from "./scheduler.js";
import { afterIO, setPeerTimeout } from "./timer.js";

/** Far below the idle timeouts of agents, load balancers and NAT gateways. */
const MAX_IDLE_MS = 4_000;
/** Reservations and their settlements reuse all their connections. */
const MAX_IDLE_CONNECTIONS = MAX_CONNECTIONS + MAX_POLLS + MAX_CLEANUPS_IN_FLIGHT;
/** How long a connection waits for a TLS alert, if the server sends no session ticket either. */
const ALERT_TIMEOUT_MS = 1_000;

interface CertificateCheck {
  socket: Socket;
  result: Promise<Error | undefined>;
}

/** The address of an agent, and its connection pool. Idle connections do not block an exit. */
export class Endpoint {
  /** The name of the endpoint in errors. */
  url: string;
  readonly secure: boolean;
  /**
   * When this agent last reported its shutdown, refused a connection or failed a probe, on
   * `performance.now`.
   */
  stoppedAt = -Infinity;
  readonly #pool: http.Agent;
  #address: http.RequestOptions = {};
  #basePath = "";
  readonly #tls: ConnectionOptions | undefined;
  #certificateCheck: CertificateCheck | undefined;
  #closed = false;

  constructor(text: string, tls: ConnectionOptions | undefined) {
    const url = parseUrl(text);
    const pooling = { keepAlive: true, timeout: MAX_IDLE_MS, maxFreeSockets: MAX_IDLE_CONNECTIONS };
    this.url = text;
    this.#tls = tls;
    this.secure = url.protocol === "https:";
    this.#pool = this.secure ? new https.Agent({ ...tls, ...pooling }) : new http.Agent(pooling);
    this.#setAddress(url);
  }

  /** Follows a local agent to its address, which may contain a secret. */
  moveTo(text: string): void {
    this.url = "local agent";
    this.#setAddress(parseUrl(text));
  }

  #setAddress(url: URL): void {
    if (url.protocol === "unix:") {
      this.#address = { socketPath: decodeURIComponent(url.pathname) };
      this.#basePath = "";
    } else {
      const { protocol, hostname, port } = urlToHttpOptions(url);
      this.#address = { protocol, hostname, port };
      this.#basePath = url.pathname.replace(/\/+$/, "");
    }
  }

  /** Returns a request that has a connection assigned soon, but has not been written. */
  post(path: string, headers: http.OutgoingHttpHeaders): http.ClientRequest {
    return (this.secure ? https : http).request({
      ...this.#address,
      agent: this.#pool,
      method: "POST",
      path: this.#basePath + path,
      headers,
    });
  }

  /**
   * Resolves with the error if one side rejects the other's certificate. In TLS 1.3, the server's
   * alert follows the client's handshake, and Node discards it if a write fails first. So this
   * check writes nothing. Concurrent callers share one connection, which keeps the process alive
   * unless they are all in the background.
   */
  checkCertificate(background: boolean): Promise<Error | undefined> {
    if (this.#closed) return Promise.resolve(undefined);
    const { socket, result } = (this.#certificateCheck ??= this.#startCertificateCheck());
    if (!background) socket.ref();
    return result;
  }

  #startCertificateCheck(): CertificateCheck {
    const [host, port] = [this.#address.hostname ?? "", Number(this.#address.port ?? 443)];
    const servername = isIP(host) ? undefined : host;
    const socket = connect({ servername, ...this.#tls, host, port }).unref();
    const result = new Promise<Error | undefined>((resolve) => {
      const timer = setPeerTimeout(ALERT_TIMEOUT_MS, () => end()).unref();
      const end = (error?: Error): void => {
        clearTimeout(timer);
        socket.destroy();
        resolve(isUntrusted(error) ? error : undefined);
      };
      socket.on("error", end).on("end", end).resume();
      socket.on("session", () => afterIO(end)); // the socket is in use during this event
    }).finally(() => (this.#certificateCheck = undefined));
    return { socket, result };
  }

  /** Closes the connections that have no request. */
  closeIdle(): void {
    for (const socket of Object.values(this.#pool.freeSockets).flat()) socket?.destroy();
  }

  /** Closes all connections. */
  close(): void {
    this.#closed = true;
    this.#certificateCheck?.socket.destroy(new Error("the client is closed"));
    this.#pool.destroy();
  }
}

function parseUrl(text: string): URL {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const supported =
    url?.protocol === "unix:"
      ? url.host === "" && /^\/./.test(url.pathname)
      : url?.protocol === "http:" || url?.protocol === "https:";
  if (!url || !supported || url.username || url.password || url.search || url.hash) {
    const redacted = text.replace(/[^/]*@/, "***@").replace(/\?.*/, "?***");
    throw invalid("endpoints", redacted, "http://HOST:PORT, https://HOST:PORT or unix:///PATH");
  }
  return url;
}
