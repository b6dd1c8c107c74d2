/** How and when a real process with `handleSignals()` ends. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../../support/eventually.ts'
import { takeName } from './name-conflict.ts'
import { StoppingProcess } from './stopping-process.ts'

const PROGRAM = new URL('./ending-service.js', import.meta.url)
/** A signal that comes sooner is a copy of the first. */
const BEYOND_DUPLICATES_MS = 600

async function start(t: TestContext, scene: string) {
  const service = new StoppingProcess(t, PROGRAM, [scene])
  const address = await service.printed(/^member (\S+)\n/m)
  return Object.assign(service, { address })
}

type Service = Awaited<ReturnType<typeof start>>

const LOSSES = {
  'conflict-lost': (t: TestContext, service: Service) => takeName(t, 'web', service.address),
  fatal: async (_: TestContext, service: Service) => void service.child.kill('SIGWINCH'),
}

describe('signals', { concurrency: 2 }, () => {
  for (const scene of ['a slow drain', 'a slow ended'])
    test(`a second SIGTERM waits for ${scene}, and then ends the process`, async (t) => {
      const service = await start(t, scene)
      service.child.kill('SIGTERM')
      await service.printed(/waiting/)
      await sleep(BEYOND_DUPLICATES_MS)
      service.child.kill('SIGTERM')
      // The process must survive the signal while it still waits.
      await sleep(BEYOND_DUPLICATES_MS)
      service.child.kill('SIGUSR2')
      assert.equal(await service.exited(), 'SIGTERM')
      assert.match(service.stdout, /saved/)
      assert.equal(service.stderr, '')
    })

  test('an immediate SIGTERM of a framework ends the process after all members', async (t) => {
    const service = await start(t, 'a framework that sends SIGTERM again immediately')
    service.child.kill('SIGTERM')
    assert.equal(await service.exited(), 'SIGTERM')
    assert.match(service.stdout, /saved/)
    assert.match(service.stdout, /the other has drained/)
  })

  test('a duplicate of SIGTERM cuts off no work that outlasts the shutdown', async (t) => {
    const service = await start(t, 'a duplicate of SIGTERM')
    service.child.kill('SIGHUP')
    await service.assertCleanExit()
    assert.match(service.stdout, /saved/)
  })

  test('a duplicate of SIGTERM cuts off no handler that the application has added with once()', async (t) => {
    const service = await start(t, 'a duplicate of SIGTERM beside once()')
    service.child.kill('SIGHUP')
    await service.printed(/shut down/)
    service.child.kill('SIGUSR2')
    await service.assertCleanExit()
    assert.match(service.stdout, /saved/)
  })

  test('a server that listens after the shutdown does not keep the process alive', async (t) => {
    const service = new StoppingProcess(t, PROGRAM, ['a slow start'])
    await service.printed(/starting/)
    service.child.kill('SIGTERM')
    await service.port()
    await service.assertCleanExit()
  })
})

describe('ended', { concurrency: 2 }, () => {
  test('finishes before close() resolves', async (t) => {
    const service = await start(t, 'an exit after close()')
    service.child.kill('SIGTERM')
    await service.assertCleanExit()
    assert.match(service.stdout, /saved/)
    assert.equal(service.stderr, '')
  })

  for (const signal of ['SIGTERM', 'SIGINT', 'SIGUSR2'])
    test(`can end the process with ${signal}`, async (t) => {
      const service = await start(t, `an ended that raises ${signal}`)
      service.child.kill('SIGTERM')
      assert.equal(await service.exited(), signal)
      assert.equal(service.stderr, '')
    })

  test('goes on after a warning if it awaits close()', async (t) => {
    const service = await start(t, 'a hook of Fastify that awaits close()')
    service.child.kill('SIGTERM')
    assert.equal(await service.exited(), 0)
    assert.match(service.stdout, /saved/)
    assert.match(
      service.stderr,
      /^folkmoot: close\(\) .* stopped waiting for ended .* wait for each other\n$/,
    )
  })

  test('crashes the process if it rejects', async (t) => {
    const service = await start(t, 'an ended that fails')
    service.child.kill('SIGTERM')
    assert.equal(await service.exited(), 1)
    assert.match(service.stderr, /Error: 고장/)
  })
})

for (const [event, lose] of Object.entries(LOSSES))
  describe(`after ${event}`, { concurrency: 2 }, () => {
    test('the process breaks off subscriptions, finishes its other work, and exits with 1', async (t) => {
      const service = await start(t, 'two members')
      const port = await service.port()
      const get = (path: string, accept = '*/*') =>
        fetch(`http://127.0.0.1:${port}${path}`, { headers: { accept } })
      const slow = await get('/slow')
      const subscriptions = [await get('/events', 'text/event-stream'), await get('/feed')]
      const webSocket = connect(port, '127.0.0.1')
      t.after(() => webSocket.destroy())
      webSocket.write('GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n')
      await once(webSocket, 'data')
      await lose(t, service)
      for (const subscription of subscriptions)
        await assert.rejects(subscription.text(), { message: 'terminated' })
      service.child.kill('SIGUSR2')
      assert.equal(await slow.text(), '첫 complete')
      assert.equal(await service.exited(), 1)
      assert.match(service.stdout, /saved/)
      assert.match(service.stdout, /the other has drained/)
      const cause = event === 'fatal' ? /exits, because .*: .*gossip/ : /exits, because .* has its name/
      assert.match(service.stderr, cause)
    })

    const otherEvent = event === 'fatal' ? 'conflict-lost' : 'fatal'
    for (const scene of [`a listener of ${otherEvent}`, 'add-ons that listen', 'a late call'])
      test(`the process exits with 1 despite ${scene}`, async (t) => {
        const service = await start(t, scene)
        await lose(t, service)
        assert.equal(await service.exited(), 1)
        assert.match(service.stderr, /the process exits, because its member has shut down/)
      })

    for (const scene of [`a listener of ${event}`, 'removed handlers'])
      test(`the process keeps serving with ${scene}`, async (t) => {
        const service = await start(t, scene)
        await lose(t, service)
        const hasShutDown = () =>
          service.child.kill('SIGHUP') && service.stdout.includes('member is shutdown')
        await eventually('the shutdown', hasShutDown)
        assert.equal((await fetch(`http://127.0.0.1:${await service.port()}/slow`)).status, 200)
        assert.doesNotMatch(service.stderr, /the process exits/)
      })
  })

describe('after the loss of the member', { concurrency: 2 }, () => {
  for (const [scene, report] of [
    ['an ended that fails', /ended of handleSignals\(\) has failed: Error: 고장/],
    ['an ended that hangs', /stopped waiting for ended/],
    ['an ended that exits', /the process exits/],
  ] as const)
    test(`the process exits with 1 despite ${scene}`, async (t) => {
      const service = await start(t, scene)
      await LOSSES.fatal(t, service)
      assert.equal(await service.exited(), 1)
      assert.match(service.stderr, report)
    })
})
