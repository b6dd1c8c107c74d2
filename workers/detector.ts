/** Thread entry of the detector. */
import { workerData } from 'node:worker_threads'
import type { ToDetector, ToGossip } from '../src/mail/mail.ts'
import { DetectorRuntime } from './runtime/detector-runtime.ts'
import { PortMailbox, readPort } from './runtime/ports.ts'
import { contextOf, serve, type ThreadData } from './runtime/thread.ts'

const data: ThreadData = workerData
const { gossip } = data.neighbours
if (gossip === undefined) throw new Error('the detector has no port to gossip')
const detector = new DetectorRuntime(
  data.settings,
  new PortMailbox<ToGossip>(gossip.port, gossip.outward),
  contextOf('detector', data),
)
readPort<ToDetector>(gossip.port, gossip.inward, (mail) => detector.receive(mail))
serve(data, { detector, close: () => detector.close() })
