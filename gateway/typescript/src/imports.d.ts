// The parts of other modules that the package uses, so that tsc alone can compile it. This file is not shipped: users have the real types.
// `noResolve` in tsconfig.json keeps those out of this build, where they would clash.

declare module "node:buffer" {
  export interface Buffer extends Uint8Array {
    /** As UTF-8. */
    toString(): string;
  }
  export const Buffer: { from(data: string | Uint8Array, encoding?: "latin1"): Buffer; byteLength(text: string): number };
}

declare module "node:crypto" {
  export function createHash(algorithm: "sha256"): { update(data: Uint8Array): unknown; digest(encoding: "hex"): string };
}

declare module "node:process" {
  export function getBuiltinModule(name: "node:dns"): { lookup: import("node:http").LookupFunction };
}

declare module "node:http" {
  // These two are of node:net.
  export type LookupFunction = (hostname: string, options: object,
    callback: (error: Error | null, found?: string | { address: string; family: number }[], family?: number) => void) => void;

  export interface Socket {
    readonly readyState: string;
    readonly remoteAddress: string | undefined;
    readonly remotePort: number | undefined;
    destroy(): void;
    resetAndDestroy(): void;
    ref(): void;
    unref(): void;
  }

  export interface Agent {
    readonly createConnection?: unknown;
    readonly freeSockets?: Record<string, Socket[]>;
    destroy(): void;
  }
  export const Agent: new (options: { keepAlive: boolean; timeout: number }) => Agent;

  export interface IncomingMessage {
    readonly statusCode: number;
    readonly headers: Record<string, string | undefined>;
    on(event: "data", listener: (piece: Uint8Array) => void): this;
    on(event: "end", listener: () => void): this;
    on(event: "error", listener: (error: Error) => void): this;
    pause(): this;
    resume(): this;
  }

  export interface ClientRequest {
    readonly host: string;
    readonly socket: Socket | null;
    on(event: "response", listener: (message: IncomingMessage) => void): this;
    on(event: "error", listener: (error: Error) => void): this;
    setHeader(name: string, value: string): this;
    end(body?: string | Uint8Array): this;
    destroy(): this;
  }

  export function request(options: {
    method: string; hostname: string; port: string; path: string; headers: Record<string, string>; agent: Agent; lookup?: LookupFunction;
  }): ClientRequest;
}

declare module "node:https" {
  export { Agent, request } from "node:http";
}

declare module "ws" {
  import type { Agent, ClientRequest, IncomingMessage, LookupFunction, Socket } from "node:http";

  export class WebSocket {
    static readonly OPEN: number;
    readonly readyState: number;
    readonly bufferedAmount: number;
    constructor(url: string, options: {
      agent: Agent; headers: object; lookup?: LookupFunction; perMessageDeflate: false; finishRequest(request: ClientRequest): void;
    });
    on(event: "upgrade", listener: (response: { socket: Socket }) => void): this;
    on(event: "unexpected-response", listener: (request: ClientRequest, response: IncomingMessage) => void): this;
    on(event: "open" | "pong", listener: () => void): this;
    on(event: "message", listener: (message: Uint8Array) => void): this;
    on(event: "error", listener: (error: Error) => void): this;
    on(event: "close", listener: (code: number, reason: { toString(): string }) => void): this;
    send(message: Uint8Array): void;
    ping(): void;
    close(code: number): void;
    terminate(): void;
  }
}

declare module "msgpackr/pack" {
  export const Packr: new (options: { useRecords: false }) => { pack(value: unknown): Uint8Array };
}

declare module "msgpackr/unpack" {
  export const Unpackr: new (options: { useRecords: false }) => { unpack(bytes: Uint8Array): unknown; unpackMultiple(bytes: Uint8Array): unknown[] };
}

declare module "express-session" {
  export interface SessionData {
    cookie: { expires?: Date | null | undefined };
  }

  export abstract class Store {
    abstract destroy(id: string): void;
    createSession(request: unknown, session: SessionData): SessionData;
  }
}
