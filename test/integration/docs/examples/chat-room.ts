/** The chat example behind its load balancer, and clients that move between the instances as its page does. */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import type { AddressInfo, Server } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { io, type Socket } from 'socket.io-client'
import { checkout } from '../../../support/checkout.ts'
import { eventually } from '../../../support/eventually.ts'
import type { Scope } from '../../../support/processes/namespaces.ts'
import { type Instance, repeatDuring, startInstances } from './instances.ts'

interface Examples {
  createBalancer(targets: { host: string; port: number }[]): Server
  follow(open: () => Socket, onMessage: (message: { text: string }) => void): { socket: Socket }
}

const load = (file: string) => import(pathToFileURL(join(checkout, 'docs', 'examples', file)).href)
const { createBalancer, follow }: Examples = {
  ...(await load('balancer.mjs')),
  ...(await load('hand-over.mjs')),
}

export class ChatClient {
  readonly user: string
  readonly received: string[] = []
  /** The instance of each of its connections. */
  readonly instances: string[] = []
  /** Each user who has left its list. */
  readonly wentOffline: string[] = []
  online: string[] = []
  /** Whether an instance has closed its connection without a hand-over, as it does after 10 s. */
  wasCutOff = false
  readonly #sockets: Socket[] = []
  readonly #connection: { socket: Socket }

  constructor(url: string, user: string) {
    this.user = user
    const open = (): Socket => {
      const socket = io(url, { auth: { user }, forceNew: true, transports: ['websocket'] })
      this.#sockets.push(socket)
      socket.on('disconnect', (reason) => {
        this.wasCutOff ||= reason !== 'io server disconnect'
      })
      socket.on('welcome', ({ instance }) => this.instances.push(instance))
      return socket.on('online', (entries: { user: string }[]) => {
        const users = new Set(entries.map((entry) => entry.user))
        this.wentOffline.push(...this.online.filter((one) => !users.has(one)))
        this.online = [...users]
      })
    }
    this.#connection = follow(open, ({ text }) => this.received.push(text))
  }

  async send(text: string): Promise<void> {
    await this.#connection.socket.emitWithAck('message', text, randomUUID())
  }

  close(): void {
    for (const socket of this.#sockets) socket.close()
  }
}

export class ChatRoom {
  readonly instances: readonly Instance[]
  readonly url: string
  readonly clients: ChatClient[] = []
  readonly sent: string[] = []

  private constructor(instances: readonly Instance[], url: string) {
    this.instances = instances
    this.url = url
  }

  static async start(t: Scope, clients: number): Promise<ChatRoom> {
    const instances = await startInstances(t, 'chat')
    const targets = instances.map(({ url }) => new URL(url))
    const balancer = createBalancer(
      targets.map(({ hostname, port }) => ({ host: hostname, port: Number(port) })),
    )
    await once(balancer.listen(0, '127.0.0.1'), 'listening')
    const room = new ChatRoom(instances, `http://127.0.0.1:${(balancer.address() as AddressInfo).port}`)
    t.after(() => {
      for (const client of room.clients) client.close()
      balancer.close()
    })
    for (let i = 0; i < clients; i++) room.clients.push(new ChatClient(room.url, `user ${i}`))
    await room.allList(clients)
    return room
  }

  async allList(users: number): Promise<void> {
    await eventually(`all list ${users} users`, () =>
      this.clients.every(({ online }) => online.length === users),
    )
  }

  /** Replaces each instance, while the clients take turns to send. */
  async deploy(pauseMs: number): Promise<void> {
    const replaceAll = async (): Promise<void> => {
      for (const instance of this.instances) {
        await instance.stop()
        await instance.start()
      }
    }
    await repeatDuring(replaceAll, () => Promise.all([sleep(pauseMs), this.#sendNext()]))
    // Each sender's last message arrives after its earlier ones.
    const last = await Promise.all(this.clients.map(() => this.#sendNext()))
    await eventually('the last messages', () =>
      this.clients.every(({ received }) => last.every((text) => received.lastIndexOf(text) >= 0)),
    )
  }

  /** What the clients have noticed, in sums over all of them. */
  faults(clients: readonly ChatClient[] = this.clients) {
    const sum = (count: (client: ChatClient) => number) => clients.reduce((all, one) => all + count(one), 0)
    return {
      missed: sum(({ received }) => new Set(this.sent.concat(received)).size - new Set(received).size),
      repeated: sum(({ received }) => received.length - new Set(received).size),
      wentOffline: sum(({ wentOffline }) => wentOffline.length),
      neverMoved: sum(({ instances }) => Number(instances.length < 2)),
    }
  }

  /** For the message of a failure. */
  describe(): string {
    const clients = this.clients.map(
      ({ user, instances, wentOffline }) => `${user} on ${instances} lost ${wentOffline}`,
    )
    return [JSON.stringify(this.faults()), ...clients, ...this.instances.map(({ output }) => output)].join(
      '\n',
    )
  }

  async #sendNext(): Promise<string> {
    const text = `message ${this.sent.length}`
    await this.clients[this.sent.push(text) % this.clients.length].send(text)
    return text
  }
}
