/** The parts of a command, and what all commands share. */

import type { FlagSpec, Flags } from '../agent/go/flags.ts'
import { UsageError } from '../agent/go/flags.ts'
import { type RpcClient, RpcClosed } from '../agent/rpc/client.ts'
import { messageOf } from '../util/error-text.ts'
import { shownJson } from './printable.ts'

/** The functions of the process that commands need. */
export interface CliEnvironment {
  /** Writes to standard output, for all results and errors of commands. */
  out(text: string | Uint8Array): void
  /** Writes to standard error, for errors about flags. */
  err(text: string): void
  readonly env: Readonly<Record<string, string | undefined>>
  /**
   * Whether standard output is a terminal. Only terminals get live tables and escaped
   * control characters.
   */
  readonly isTerminal: boolean
  /** Lines that the terminal has now. */
  terminalRows(): number
  /** The bytes of an argument, which need not be UTF-8. */
  argumentBytes(argument: string): Uint8Array
  /** Connects to an agent. Rejects with a message of Go. */
  dial(address: string, authKey: string): Promise<RpcClient>
  randomBytes(count: number): Promise<Uint8Array>
  /** Reads a file. Rejects with the reason of the system. */
  readFile(path: string): Promise<Uint8Array>
  /** Passes on the datagrams at `ip:port` until the returned function is called. */
  listenUdp(address: string, packet: (bytes: Uint8Array, from: string) => void): Promise<() => void>
  /** Milliseconds of a monotonic clock. */
  now(): number
  /** Resolves after this many milliseconds, or on an interrupt. */
  sleep(ms: number): Promise<void>
  /**
   * Calls back on the next SIGINT, which then does not end the process. The returned
   * function cancels this.
   */
  onInterrupt(call: () => void): () => void
}

export interface Command {
  /** One line for the list of commands. */
  readonly summary: string
  /** The usage line and the paragraph of the help. */
  readonly usage: string
  readonly about: string
  /** Command lines without the name of the program. */
  readonly examples: readonly string[]
  readonly flags: Readonly<Record<string, FlagSpec>>
  /** Whether flags may also follow its arguments. */
  readonly hasTrailingFlags?: boolean
  /** Words after the command, for completions. */
  readonly words?: readonly string[]
  /** Returns the exit status. It can throw errors of the connection. */
  run(flags: Flags, environment: CliEnvironment): Promise<number>
}

/** Commands by name. Each is loaded when it is used, so that short commands start fast. */
export type Commands = Readonly<Record<string, () => Promise<Command>>>

/** The flags of all commands that connect to an agent. */
export const RPC_FLAGS: Readonly<Record<string, FlagSpec>> = {
  'rpc-addr': { kind: 'text', help: 'RPC address of the agent (default $SERF_RPC_ADDR or 127.0.0.1:7373)' },
  'rpc-auth': { kind: 'text', help: 'RPC auth token of the agent (default $SERF_RPC_AUTH)' },
}

export const FORMAT_FLAG: FlagSpec = { kind: 'text', help: "'text' (default) or 'json'" }

/** Calls `use` with a client of the agent, and closes the client afterwards. */
export async function withAgent<Value>(
  flags: Flags,
  environment: CliEnvironment,
  use: (client: RpcClient) => Promise<Value>,
): Promise<Value> {
  const client = await connect(flags, environment)
  try {
    return await use(client)
  } finally {
    client.close()
  }
}

/** Flags take precedence over environment variables. */
async function connect(flags: Flags, { env, dial }: CliEnvironment): Promise<RpcClient> {
  const address = flags.text('rpc-addr', env.SERF_RPC_ADDR || '127.0.0.1:7373')
  try {
    return await dial(address, flags.text('rpc-auth', env.SERF_RPC_AUTH ?? ''))
  } catch (error) {
    const hint = hintFor(error, address)
    throw new UsageError(`Error connecting to Serf agent: ${messageOf(error)}`, { hint })
  }
}

function hintFor(error: unknown, address: string): string {
  if (messageOf(error).endsWith('connection refused'))
    return `No agent listens at ${address}. Call serveAgent() in your service, start "folkmoot agent", or name another address with -rpc-addr.`
  if (error instanceof RpcClosed)
    return `${address} did not respond like an agent. -rpc-addr takes the RPC port, 7373 by default, and not the cluster or HTTP port.`
  return ''
}

/** Waits for a call to the agent. The message of an error begins with `what`. */
export async function attempt<Value>(what: string, call: Promise<Value>): Promise<Value> {
  try {
    return await call
  } catch (error) {
    throw new UsageError(`${what}: ${messageOf(error)}`)
  }
}

/** The output format from the flags. */
export function formatOf(flags: Flags): 'text' | 'json' {
  const format = flags.text('format', 'text')
  if (format === 'text' || format === 'json') return format
  throw new UsageError(`Encoding error: Invalid output format ${JSON.stringify(format)}`)
}

/** Prints a result as text or JSON. An empty text is not printed. */
export function report(flags: Flags, environment: CliEnvironment, text: string, json: unknown): void {
  const output = formatOf(flags) === 'json' ? shownJson(json, environment) : text
  if (output !== '') environment.out(`${output}\n`)
}
