/** A lone member with a server, whose shutdown goes wrong in the way that the argument names. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { Cluster, handleSignals } from 'folkmoot'

const [mistake] = process.argv.slice(2)
const logger = mistake.endsWith('with a logger') ? console : undefined
const created = Cluster.create({ nodeName: 'web', bind: '127.0.0.1:0', threads: 'none', logger })
const cluster = await created
const server = createServer().listen(0, '127.0.0.1').unref()
const until = () => {
  console.log('closing')
  server.close()
}
const throws = () => Promise.reject(new Error('the last batch was not saved'))
const options: Record<string, object> = {
  none: { drain: { until, deadline: 25_000 } },
  'a deadline from the environment': { drain: { until, deadline: '25000' } },
  'timeout for deadline': { drain: { until, timeout: 25_000 } },
  'until at the top': { until },
  'until throws': { drain: { until: throws } },
  'until hangs': { drain: { until: () => new Promise(() => undefined), deadline: 200 } },
}
if (mistake.startsWith('many earlier warnings')) {
  cluster.on('user-event', () => Promise.reject(new Error('the database is down')))
  // Failures for different events use up the limit of warnings for this minute.
  for (let index = 0; index < 30; index++)
    await Promise.all([once(cluster, 'user-event'), cluster.userEvent(`event-${index}`)])
  await cluster.drain({ until: throws })
  process.exit()
}
if (mistake === 'an exit right after the drain') {
  await cluster.drain({ until: throws })
  process.exit()
}
if (mistake === 'an exit in an earlier listener') process.on('SIGTERM', () => process.exit())
if (mistake === 'a framework that exits') process.on('SIGTERM', () => server.close(() => process.exit()))
if (mistake === 'an exit after an own drain')
  process.on('SIGTERM', () => cluster.drain().then(() => process.exit()))
if (mistake === 'an exit when it has ended') options[mistake] = { ended: () => process.exit() }
const member = mistake === 'a missing await' ? created : cluster
Reflect.apply(handleSignals, undefined, [member, options[mistake] ?? options.none])
if (mistake === 'an earlier leave') await cluster.leave()
// Unlike a real signal, this also works on Windows.
process.emit('SIGTERM', 'SIGTERM')
