/**
 * Fake peers for benchmarks, each in its own process so that their work is not measured. They
 * send messages over UDP, answer a push/pull with the state of a large cluster, tell of changes of
 * its members, or send pings.
 */

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import type { Hosts } from '../../test/support/messages.ts'
import { killAtExit } from '../../test/support/processes/child-process.ts'

export interface SendOrder {
  type: 'send'
  ip: string
  port: number
  /**
   * The content of each packet. With the port of a fake cluster, these are alive messages that its
   * members already know, and one packet of events in ten.
   */
  what: 'events' | { servedPort: number }
  messagesPerSecond: number
  seconds: number
  payloadBytes: number
  perPacket: number
  /** The Lamport time of the first event. From 65,536 on all times have the same length. */
  from: number
}

export interface ServeOrder {
  type: 'serve'
  members: number
  /** With `many`, only the first member responds. */
  hosts: Hosts
}

export interface PingOrder {
  type: 'ping'
  ip: string
  port: number
  node: string
  /** Pings per second at an even rate, or the number of pings under way. */
  pace: { perSecond: number } | { underWay: number }
  seconds: number
}

/** Tells a member that members of the fake cluster have new tags, one after the other. */
export interface UpdateOrder {
  type: 'update'
  ip: string
  port: number
  /** The port of the fake cluster, from the `ServeReport`. */
  servedPort: number
  members: number
  perSecond: number
}

export type Order = SendOrder | ServeOrder | PingOrder | UpdateOrder

export interface SendReport {
  type: 'sent'
  messages: number
  /** The number of events. The next new one has the Lamport time `from` plus this number. */
  events: number
  /** The duration, which is longer than ordered if the sender could not keep up. */
  seconds: number
}

export interface ServeReport {
  type: 'serving'
  port: number
  bytes: number
}

export interface PingReport {
  type: 'pinged'
  sent: number
  answered: number
  seconds: number
  /**
   * The milliseconds from each ping to its ack, and the milliseconds from the start until it was
   * sent, for all acks that can be used.
   */
  trips: number[]
  sentAt: number[]
}

export interface UpdateReport {
  type: 'updated'
}

export type Report = SendReport | ServeReport | PingReport | UpdateReport

/** A peer in its own process, which carries out orders until `stop()`. */
export class Peer {
  readonly #child: ChildProcess

  constructor() {
    this.#child = fork(new URL('./program.js', import.meta.url), { serialization: 'advanced' })
    killAtExit(this.#child)
  }

  async send(order: Omit<SendOrder, 'type'>): Promise<SendReport> {
    const report = await this.#order({ type: 'send', ...order })
    if (report.type === 'sent') return report
    throw new Error(`a peer that should send reports ${report.type}`)
  }

  async serve(members: number, hosts: Hosts = 'one'): Promise<ServeReport> {
    const report = await this.#order({ type: 'serve', members, hosts })
    if (report.type === 'serving') return report
    throw new Error(`a peer that should serve reports ${report.type}`)
  }

  async ping(order: Omit<PingOrder, 'type'>): Promise<PingReport> {
    const report = await this.#order({ type: 'ping', ...order })
    if (report.type === 'pinged') return report
    throw new Error(`a peer that should ping reports ${report.type}`)
  }

  async update(order: Omit<UpdateOrder, 'type'>): Promise<void> {
    const report = await this.#order({ type: 'update', ...order })
    if (report.type !== 'updated') throw new Error(`a peer that should update members reports ${report.type}`)
  }

  stop(): void {
    this.#child.kill('SIGKILL')
  }

  async #order(order: Order): Promise<Report> {
    this.#child.send(order)
    const [report]: Report[] = await once(this.#child, 'message')
    return report
  }
}
