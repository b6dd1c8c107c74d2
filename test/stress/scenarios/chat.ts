/** The chat example under rolling deployments, as its clients see it. */
import { ChatRoom } from '../../integration/docs/examples/chat-room.ts'
import type { Scenario } from '../pool.ts'

const CLIENTS = 300
const MESSAGE_PAUSE_MS = 20
const MAX_RECOVERY_MS = 60_000

export const chat: Scenario = {
  name: 'chat',
  title: 'A chat through rolling deploys',
  about: `${CLIENTS} clients of the chat example send messages through a load balancer, while its three instances are replaced again and again. No client may miss a message, or see one twice.`,
  machines: 0,
  needsFirewall: false,
  duration: 60_000,
  async play(pool) {
    const ends: (() => unknown)[] = []
    try {
      const room = await ChatRoom.start({ after: (end) => ends.push(end) }, CLIENTS)
      const until = pool.end()
      let deploys = 0
      do {
        await room.deploy(MESSAGE_PAUSE_MS)
        pool.log(`deploy ${++deploys}: ${room.sent.length} messages, ${JSON.stringify(room.faults())}`)
      } while (performance.now() < until)
      const { missed, repeated, wentOffline, neverMoved } = room.faults()
      const deliveries = `of ${room.sent.length * CLIENTS} deliveries`
      const check = (what: string, count: number, detail: string) =>
        pool.record.check(what, `${count} ${detail}`, count === 0 ? 'met' : 'not met')
      // On a busy machine, clients can miss the deadline of the hand-over, and then messages too.
      const inTime = room.clients.filter(({ wasCutOff }) => !wasCutOff)
      check(
        'no message is missed',
        missed,
        `${deliveries}; ${CLIENTS - inTime.length} clients moved too late`,
      )
      const missedInTime = room.faults(inTime).missed
      pool.record.check(
        'clients that move in time get every message',
        `${missedInTime} missed by ${inTime.length} clients`,
        inTime.length > 0 && missedInTime === 0 ? 'met' : 'not met',
      )
      check('no message is shown twice', repeated, deliveries)
      check('nobody appears offline', wentOffline, `times in ${deploys} deploys`)
      check('every client has moved', neverMoved, 'clients have not')
      const endedAt = performance.now()
      await room.allList(CLIENTS)
      pool.record.recoveries.push({
        bound: MAX_RECOVERY_MS,
        agreedAfter: performance.now() - endedAt,
        differing: [],
      })
    } finally {
      for (const end of ends.reverse()) await end()
    }
  },
}
