/** Thread entry of dispatch. */
import { workerData } from 'node:worker_threads'
import type { ToDispatch, ToGossip } from '../src/mail/mail.ts'
import { DispatchRuntime } from './runtime/dispatch-runtime.ts'
import { PortMailbox, readPort } from './runtime/ports.ts'
import { contextOf, serve, type ThreadData } from './runtime/thread.ts'

const data: ThreadData = workerData
const { gossip } = data.neighbours
if (gossip === undefined) throw new Error('dispatch has no port to gossip')
const dispatch = new DispatchRuntime(
  data.settings,
  new PortMailbox<ToGossip>(gossip.port, gossip.outward),
  contextOf('dispatch', data),
)
readPort<ToDispatch>(gossip.port, gossip.inward, (mail) => dispatch.receive(mail))
serve(data, { dispatch, close: () => dispatch.close() })
