/** Thread entry of gossip. */
import { workerData } from 'node:worker_threads'
import type { ToDetector, ToDispatch, ToGossip } from '../src/mail/mail.ts'
import { GossipRuntime } from './runtime/gossip-runtime.ts'
import { PortMailbox, readPort } from './runtime/ports.ts'
import { contextOf, serve, type ThreadData } from './runtime/thread.ts'

const data: ThreadData = workerData
const { detector, dispatch } = data.neighbours
if (detector === undefined || dispatch === undefined) throw new Error('gossip lacks a port to a neighbour')
const gossip = new GossipRuntime(
  data.settings,
  new PortMailbox<ToDetector>(detector.port, detector.outward),
  new PortMailbox<ToDispatch>(dispatch.port, dispatch.outward),
  contextOf('gossip', data),
)
for (const { port, inward } of [detector, dispatch])
  readPort<ToGossip>(port, inward, (mail) => gossip.receive(mail))
serve(data, { gossip, close: () => gossip.close() })
