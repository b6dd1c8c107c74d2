/**
 * Port 0 on Windows with Hyper-V, WSL 2 or Docker Desktop. Blocks of ports are excluded for UDP or
 * TCP alone, a bind there fails with EACCES (libuv, `src/win/error.c`), and TCP assigns ports in
 * sequence (github.com/fluent/fluentd/issues/5427).
 */
import assert from 'node:assert/strict'
import { type BindOptions, Socket } from 'node:dgram'
import { type ListenOptions, Server } from 'node:net'
import { type TestContext, test } from 'node:test'
import { Cluster } from 'folkmoot'

function denied<Emitter extends Socket | Server>(emitter: Emitter): Emitter {
  const error = Object.assign(new Error('bind EACCES'), { code: 'EACCES' })
  process.nextTick(() =>
    emitter instanceof Socket ? emitter.emit('error', error) : emitter.emit('error', error),
  )
  return emitter
}

/**
 * Excludes every port that the system assigns for UDP, and the first `excludedTcp` other ports for
 * TCP. Returns the ports that were requested.
 */
function excludePorts(t: TestContext, excludedTcp = 0): (number | undefined)[] {
  const requested: (number | undefined)[] = []
  const { listen } = Server.prototype
  const { bind } = Socket.prototype
  t.mock.method(
    Server.prototype,
    'listen',
    function (this: Server, options: ListenOptions, done: () => void) {
      requested.push(options.port)
      const isExcluded = options.port !== 0 && requested.filter(Boolean).length <= excludedTcp
      return isExcluded ? denied(this) : Reflect.apply(listen, this, [options, done])
    },
  )
  t.mock.method(Socket.prototype, 'bind', function (this: Socket, options: BindOptions, done: () => void) {
    return requested.at(-1) === 0 ? denied(this) : Reflect.apply(bind, this, [options, done])
  })
  return requested
}

// Only the sockets of the main thread are changed.
const create = (port: number) => Cluster.create({ bind: `127.0.0.1:${port}`, threads: 'none' })

test('port 0 finds a port outside the excluded blocks', async (t) => {
  const requested = excludePorts(t, 2)
  const cluster = await create(0)
  t.after(() => cluster.shutdown())
  assert.equal(cluster.localMember().port, requested.at(-1))
})

test('port 0 gives up if every port is denied', async (t) => {
  const requested = excludePorts(t, Number.POSITIVE_INFINITY)
  await assert.rejects(create(0), { code: 'ERR_BIND_FAILED', message: /127\.0\.0\.1:0.*EACCES/ })
  assert.equal(requested.length, 10)
})

test('a fixed port is not replaced', async (t) => {
  const requested = excludePorts(t, 1)
  await assert.rejects(create(7946), { code: 'ERR_BIND_FAILED' })
  assert.deepEqual(requested, [7946])
})
