/** Socket.IO servers in child processes, and their clients. */
import { fork } from 'node:child_process'
import { join } from 'node:path'
import type { ClusterOptions } from 'folkmoot'
import { io } from 'socket.io-client'
import { eventually } from '../../support/eventually.ts'
import { DETECTING } from '../../support/local.ts'
import { freshIp } from '../../support/networks/addresses.ts'
import { Calls, kill, killAtExit } from '../../support/processes/child-process.ts'
import type { Scope } from '../../support/processes/namespaces.ts'
import type { AdapterChoice, SocketIoFunctions } from '../../support/programs/socket-io-server.ts'

const PROGRAM = join(import.meta.dirname, '../../support/programs/socket-io-server.js')

export async function startServer(t: Scope, options: ClusterOptions, adapterOptions: AdapterChoice = {}) {
  // The package decodes without msgpackr's native part, which only a checkout has.
  const env = { ...process.env, MSGPACKR_NATIVE_ACCELERATION_DISABLED: 'true' }
  const child = fork(PROGRAM, [], { serialization: 'advanced', env })
  killAtExit(child)
  t.after(() => kill(child))
  const calls = new Calls<SocketIoFunctions>(child, String(options.nodeName))
  await calls.ready
  const started = await calls.call(
    'start',
    { ...DETECTING, bind: `${freshIp()}:0`, ...options },
    adapterOptions,
  )
  const call: typeof calls.call = (name, ...args) => calls.call(name, ...args)
  return { ...started, child, call }
}

export type TestServer = Awaited<ReturnType<typeof startServer>>

/** A client in the room of its name and in `rooms`. It acknowledges `ask` with its name. */
export async function connect(t: Scope, url: string, user: string, ...rooms: string[]) {
  const auth = { user, rooms: [user, ...rooms] }
  const socket = io(url, { auth, forceNew: true, reconnection: false, transports: ['websocket'] })
  t.after(() => socket.close())
  const news: unknown[] = []
  socket.on('news', (value: unknown) => news.push(value))
  socket.on('ask', (ack: (name: string) => void) => ack(user))
  await new Promise<void>((resolve, reject) => socket.once('connect', resolve).once('connect_error', reject))
  /** Waits for the news `last`, and removes and returns all before it. */
  const newsBefore = async (last: unknown) => {
    await eventually(`${user} receives ${last}`, () => news.includes(last), { every: 10 })
    return news.splice(0, news.indexOf(last) + 1).slice(0, -1)
  }
  return { socket, newsBefore }
}

export async function usersSeenBy({ call }: TestServer, nsp = '/'): Promise<string[]> {
  return (await call('fetchSockets', { nsp })).map(({ user }) => user)
}
