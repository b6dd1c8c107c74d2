/** The recipes with the application of `application.ts`. `test/package/two-hosts` has those that need a build. */
import { describe, test } from 'node:test'
import { withoutNamespaces as skip } from '../../../support/networks/virtual-network.ts'
import { FOLKMOOT_KEY, PRODUCTION_ACCESS, recipe, start } from '../examples/programs.ts'
import { textOf } from '../pages.ts'
import { WEBSOCKET_PATHS, withApplication } from './application.ts'
import { Deploy, ENV, SEEDS, SERVICE_URL } from './deploy.ts'

const PROGRAMS = [
  ['node:http', textOf('docs/examples/server.mjs'), 'comment', WEBSOCKET_PATHS.plain],
  ['Fastify', recipe('fastify.mjs'), 'fastify', WEBSOCKET_PATHS.fastify],
  ['NestJS', recipe('nest.mts'), 'nest', WEBSOCKET_PATHS.plain],
  ['NestJS and Socket.IO', recipe('gateways.mts'), 'nest', WEBSOCKET_PATHS.socketIo],
] as const

/** Each response takes a while, so the caller's connection is hardly ever idle. */
const SLOW_RESPONSES = `
  import { subscribe as onHttp } from 'node:diagnostics_channel'
  onHttp('http.server.request.start', ({ response }) => {
    const { end } = response
    response.end = (...args) => void setTimeout(() => end.apply(response, args), 300)
  })
`

describe('a deploy fails no call, and closes the pool after the jobs', { skip, concurrency: 2 }, () => {
  for (const [name, text, hook, path] of PROGRAMS)
    test(`with ${name}`, async (t) => {
      const isLocal = hook === 'nest'
      const deploy = await Deploy.create(t, isLocal ? { encryptionKeys: [FOLKMOOT_KEY] } : PRODUCTION_ACCESS)
      const code = SLOW_RESPONSES + withApplication(text, hook)
      await deploy.assertStartsAndStops(
        () => start(t, code, { args: ['web', SEEDS], env: ENV, namespace: deploy.namespace }),
        {
          async connect({ prints }) {
            const url = isLocal ? await prints(/http:\S+(?=\n)/) : SERVICE_URL
            await deploy.caller.call('keepConnectionBusy', url)
            await deploy.openWebSocket(url, path)
          },
        },
      )
    })
})
