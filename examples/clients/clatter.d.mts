// Code generated from clatter.mjs by .ci/client-types. DO NOT EDIT.
export type Message = Record<string, any>;
export type TLS = Record<string, any>;
export type Bytes = typeof globalThis extends {
    Buffer: {
        alloc(size: number): infer B;
    };
} ? B : Uint8Array;
export type Options = {
    token?: string;
    tls?: TLS | (() => TLS | Promise<TLS>);
    ttlMs?: number;
    ttl_ms?: number;
    log?: Log;
};
export type WorkOptions = {
    timeoutMs?: number;
    timeout_ms?: number;
    maxHung?: number;
    max_hung?: number;
};
export type Log = (what: string, error: unknown) => void;
/** @typedef {Record<string, any>} Message A request or an answer, with the JSON names of clatter.proto. */
/** @typedef {Record<string, any>} TLS The options of tls.createSecureContext. */
/** @typedef {typeof globalThis extends {Buffer: {alloc(size: number): infer B}} ? B : Uint8Array} Bytes A Buffer. */
/** @typedef {{token?: string, tls?: TLS | (() => TLS | Promise<TLS>), ttlMs?: number, ttl_ms?: number, log?: Log}} Options */
/** @typedef {{timeoutMs?: number, timeout_ms?: number, maxHung?: number, max_hung?: number}} WorkOptions */
/** @typedef {(what: string, error: unknown) => void} Log */
/** @type {string} */
export declare const version: string;
/** A failed call. If outcome is "unknown" instead of "not-applied", it may have taken effect. */
export declare class CallError extends Error {
    reason: string;
    outcome: string;
    /** @param {string} message @param {string} reason */
    constructor(message: string, reason: string, outcome?: string);
}
/** The work must stop. The message is the reason of a lease, or "closing" if close has ended a wait. */
export declare class Stopped extends Error {
}
/** Thrown by a handler: the task has failed, and is not retried. */
export declare class Dead extends Error {
}
/** Thrown by a handler: the task is dropped. */
export declare class Discard extends Error {
}
/** Thrown by a handler: the task runs again after a delay, and this attempt does not count. */
export declare class Snooze extends Error {
    ms: number;
    constructor(ms?: number);
}
/** Thrown by a handler: the attempt has failed for this reason, and the next one follows after this delay. */
export declare class RetryAfter extends Error {
    ms: number;
    /** @param {number} ms @param {unknown} [reason] A text or an error. */
    constructor(ms: number, reason?: unknown);
}
/** JSON text that is sent unchanged as a payload or a result. */
export declare class RawJSON extends String {
}
/** A lock, a leadership or a task. The client renews it until your code returns. */
export declare class Lease {
    #private;
    id: string;
    /** The fencing token. As a number it would be rounded. */
    token: bigint;
    _deadline: number;
    _timeout: number;
    /** Aborted as soon as there is a reason to stop. @type {AbortSignal} */
    signal: AbortSignal;
    /** Why to stop: "expired", "lost", "revoked", "timeout" or "closing". */
    reason: string;
    _ended: boolean;
    _endedAt: number;
    _cancelled: boolean;
    /** @param {Session} session @param {Message} grant @param {number} sent */
    constructor(session: Session, grant: Message, sent: number);
    /** Whether nobody else can have it at this moment, also if timers are late. Once false, it stays false. */
    get valid(): boolean;
    /** Whether there is a reason to stop. A hold that is asked back is still valid. */
    get stopping(): boolean;
    /** Whether the agent or the client is shutting down. That stops a hold, but a task may finish. */
    get closing(): boolean;
    /** Waits, but throws Stopped as soon as there is a reason to stop. @param {number} ms */
    sleep(ms: number): Promise<void>;
    /**
     * Calls the agent that granted the lease. No other agent accepts its ID as a guard.
     * @param {string} method @param {Message} fields
     */
    call(method: string, fields: Message): Promise<Message>;
    /**
     * Writes a key, unless the cluster has ended this lock or leadership. A task cannot guard a write.
     * @param {string} key @param {string | Uint8Array} value
     */
    put(key: string, value: string | Uint8Array): Promise<void>;
    /** @param {string} reason */
    _stop(reason: string): void;
    /** @param {string} reason */
    _end(reason: string): void;
}
/** One attempt of a task. payloadJson is the exact text. In payload, reading an integer that a number would round throws. */
export declare class Task extends Lease {
    taskId: string;
    attempt: number;
    /** Whether the task is dead if this attempt fails. */
    lastAttempt: boolean;
    payloadJson: string;
    /** When it was submitted. */
    submitted: Date;
    _pauseKeyMs: number;
    /** @param {Session} session @param {Message} grant @param {number} sent */
    constructor(session: Session, grant: Message, sent: number);
    get payload(): any;
    /**
     * Pauses the task's fair key when this attempt ends, whatever its outcome. Infinity lasts until a resume.
     * The longest pause counts. It does nothing for a task without a fair key.
     * @param {number} ms
     */
    pauseKey(ms: number): void;
    /**
     * Calls the agent that granted the task. The call has the handler's headroom, from any callback.
     * @param {string} method @param {Message} fields
     */
    call(method: string, fields: Message): Promise<Message>;
}
/** Calls the first of the agents' URLs, and the next one when that fails. */
export declare class Client {
    #private;
    _closedAt: number;
    _noMoreWork: AbortController;
    /** @type {Set<Session>} */
    _sessions: Set<Session>;
    /** @param {string[]} agents @param {Options} options */
    constructor(agents: string[], options?: Options);
    /** Ends waits and watches, and tells holders to stop. Running tasks may finish. */
    close(): void;
    /**
     * Makes a call that needs no session. It is repeated for up to 30 s, and takes effect once.
     * @param {string} method @param {Message} fields
     */
    call(method: string, fields: Message): Promise<Message>;
    /**
     * Adds a task and returns its ID.
     * @param {string} queue @param {unknown} payload @param {Message} options Fields of SubmitTaskRequest.
     */
    submit(queue: string, payload: unknown, options?: Message): Promise<string>;
    /**
     * Holds a lock while run runs, and throws Stopped if the lock did not last to its end.
     * @template T
     * @param {string} name @param {(hold: Lease) => T} run @param {Message} options Fields of LockRequest.
     * @returns {Promise<Awaited<T>>}
     */
    lock<T>(name: string, run: (hold: Lease) => T, options?: Message): Promise<Awaited<T>>;
    /**
     * Calls run for each leadership, until close or until it ends without a reason to stop.
     * @param {string} name @param {(hold: Lease) => unknown} run @param {string | Uint8Array} value
     */
    lead(name: string, run: (hold: Lease) => unknown, value?: string | Uint8Array): Promise<void>;
    /**
     * Handles one task at a time until close or SIGTERM. The return value is its result, and an exception fails it.
     * Calls of the handler never overlap, unless you pass maxHung. It then stops waiting for a handler that still runs
     * one TTL after its timeout or a cancellation, until maxHung of them hang.
     * @param {string} queue @param {(task: Task) => unknown} handler
     * @param {WorkOptions} options The timeout is for tasks without their own.
     */
    work(queue: string, handler: (task: Task) => unknown, options?: WorkOptions): Promise<void>;
    /**
     * Yields the keys with a prefix, and then each transaction's changes. A deleted key is null.
     * @param {string} prefix @returns {AsyncGenerator<Map<string, Bytes | null>>}
     */
    watch(prefix: string): AsyncGenerator<Map<string, Bytes | null>>;
}
/** A session with at most one lease. It renews both. */
declare class Session {
    #private;
    closing: boolean;
    /** @param {Transport} transport @param {string} agent @param {Message} opened @param {Client} client */
    constructor(transport: Transport, agent: string, opened: Message, client: Client);
    get ended(): boolean;
    get takesTasks(): boolean;
    /**
     * Gives the calls of run the headroom of a reservation, until it has settled.
     * @param {string} id @param {() => Promise<Message>} run
     */
    handle(id: string, run: () => Promise<Message>): Promise<Message>;
    /** @param {string} method @param {Message} fields @param {AbortSignal} signal */
    call(method: string, fields: Message, signal?: AbortSignal): Promise<Message>;
    /** @param {string} method @param {Message} request */
    acquire(method: string, request: Message): Promise<Lease | undefined>;
    /** @param {Message} request */
    reserve(request: Message): Promise<Task | undefined>;
    /**
     * Ends an attempt. Unless the worker is stopping, it waits for the next task in the same call.
     * @param {Task} task @param {Message} end @param {Message} request
     */
    finishAndReserve(task: Task, end: Message, request: Message): Promise<Task | undefined>;
    /** @param {Task} task @param {Message} end */
    finish(task: Task, end: Message): Promise<void>;
    /** Whether a handler has outlived an attempt that was cancelled or has timed out. @param {Task} task */
    hasGivenUp(task: Task): boolean;
    /** Whether the program has closed the client on SIGTERM, and the time of a drain has passed since. */
    get ownDrainOverdue(): boolean;
    windDown(): void;
    close(): Promise<void>;
}
/** Sends requests, and knows which agent to try next. It avoids fetch, which ends a wait after 5 minutes. */
declare class Transport {
    #private;
    log: Log;
    /** @param {string[]} agents @param {Options} options */
    constructor(agents: string[], { token, tls, log }: Options);
    /**
     * Sends a request until it succeeds or cannot. A session's requests name its agent.
     * @param {string} method @param {Message} fields @param {{agent?: string, signal?: AbortSignal, deadline?: number}} options
     */
    repeat(method: string, fields: Message, { agent: only, signal, deadline }?: {
        agent?: string;
        signal?: AbortSignal;
        deadline?: number;
    }): Promise<{
        agent: string;
        answer: Message;
    }>;
    /**
     * @param {string} agent @param {string} method @param {Message} fields @param {number} timeout
     * @param {AbortSignal} [signal] @param {string} [idSource] @returns {Promise<Message>}
     */
    send(agent: string, method: string, fields: Message, timeout: number, signal?: AbortSignal, idSource?: string): Promise<Message>;
    /**
     * Yields the lines of one connection, and throws when it breaks or falls silent.
     * @param {string} method @param {Message} fields @param {AbortSignal} signal @returns {AsyncGenerator<Message>}
     */
    stream(method: string, fields: Message, signal: AbortSignal): AsyncGenerator<Message>;
}
export {};
