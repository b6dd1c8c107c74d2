/** The process of a `Peer`. It carries out one order after another. */

import { sendMessages, sendUpdates } from './events.ts'
import { ping } from './pings.ts'
import type { Order, Report } from './process.ts'
import { serve } from './states.ts'

async function carryOut(order: Order): Promise<Report> {
  switch (order.type) {
    case 'send':
      return sendMessages(order)
    case 'serve':
      return serve(order.members, order.hosts)
    case 'ping':
      return ping(order)
    case 'update':
      return sendUpdates(order)
  }
}

process.on('message', async (order: Order) => {
  const report = await carryOut(order)
  process.send?.(report)
})
process.on('disconnect', () => process.exit())
