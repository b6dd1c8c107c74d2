/**
 * An agent without sockets, for one connection of a client. It responds to requests with what a
 * test has given it, and pushes records.
 */
import { Packr } from 'msgpackr'
import { COMMANDS, type Command, type CommandName } from '../../../src/agent/rpc/commands.ts'
import { RpcReader } from '../../../src/agent/rpc/reader.ts'
import { AgentSession } from '../../../src/client/agent-session.ts'

const packr = new Packr({ useRecords: false, variableMapSize: true })

export class ScriptedAgent {
  members: object[] = []
  stats: Record<string, Record<string, string>> = { agent: { name: 'one' } }
  /** The bodies of other responses, and the errors of responses, by command. */
  readonly bodies: Partial<Record<CommandName, object>> = {}
  readonly errors: Partial<Record<CommandName, string>> = {}
  /** Runs before a command is answered. If it returns false, there is no response. */
  before: (command: CommandName) => unknown = () => true
  readonly requests: [command: CommandName, request: unknown][] = []
  isClosed = false
  readonly session = new AgentSession({
    write: (bytes) => this.#read(bytes),
    close: () => {
      this.isClosed = true
    },
  })
  readonly #reader = new RpcReader(1 << 20)
  #subscription: unknown = 0

  get commands(): CommandName[] {
    return this.requests.map(([command]) => command)
  }

  /** Pushes records of the last subscription in one piece. */
  push(...records: object[]): void {
    const messages = records.flatMap((record) => [
      packr.pack({ Error: '', Seq: this.#subscription }),
      packr.pack(record),
    ])
    this.session.onData(Buffer.concat(messages), 0)
  }

  #read(bytes: Uint8Array): void {
    this.#reader.push(bytes)
    const header = this.#reader.next()?.value
    if (!(header instanceof Map)) throw new TypeError('a request is a map')
    const command: CommandName = header.get('Command')
    const { request, response }: Command<unknown, unknown> = COMMANDS[command]
    this.requests.push([command, request?.read(this.#reader.next()?.value)])
    if (['stream', 'query', 'monitor'].includes(command)) this.#subscription = header.get('Seq')
    if (this.before(command) === false) return
    const body = command === 'stats' ? this.stats : (this.bodies[command] ?? { Members: this.members })
    const values = [
      { Error: this.errors[command] ?? '', Seq: header.get('Seq') },
      ...(response ? [body] : []),
    ]
    const answer = Buffer.concat(values.map((value) => packr.pack(value)))
    queueMicrotask(() => this.session.onData(answer, 0))
  }
}

export function recordOf(Name: string, Status = 'alive', Tags: Record<string, string> = {}): object {
  const versions = {
    ProtocolMin: 1,
    ProtocolMax: 5,
    ProtocolCur: 2,
    DelegateMin: 2,
    DelegateMax: 5,
    DelegateCur: 5,
  }
  return { Name, Addr: Uint8Array.of(10, 0, 0, 1), Port: 7946, Tags, Status, ...versions }
}

export function userEvent(Name: string): object {
  return { Event: 'user', LTime: 1, Name, Payload: null, Coalesce: false }
}
