/** Servers of NATS and Redis on loopback. Debian's packages are `nats-server` and `redis-server`. */
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { devNull, tmpdir } from 'node:os'
import { join } from 'node:path'
import { temporaryFolder } from '../local.ts'
import { killAtExit } from './child-process.ts'

export const HOST = '127.0.0.1'

export type BrokerName = 'NATS' | 'JetStream' | 'Redis' | 'Redis+TLS'

interface Broker {
  command: string
  args(port: string): string[]
  /** Its log contains this text once it listens. */
  ready: string
}

const REDIS: Broker = {
  command: 'redis-server',
  args: (port) => ['--bind', HOST, '--port', port, '--save', '', '--dir', tmpdir()],
  ready: 'Ready to accept connections',
}

const NATS: Broker = {
  command: 'nats-server',
  args: (port) => ['-a', HOST, '-p', port],
  ready: 'Server is ready',
}

const BROKERS: Readonly<Record<BrokerName, Broker>> = {
  NATS,
  JetStream: {
    ...NATS,
    args: (port) => [...NATS.args(port), '-js', '-sd', temporaryFolder('folkmoot-nats-')],
  },
  Redis: REDIS,
  'Redis+TLS': { ...REDIS, args: (port) => [...REDIS.args('0'), '--tls-port', port, ...certificateArgs()] },
}

/** Makes a self-signed certificate for Redis. */
function certificateArgs(): string[] {
  const directory = temporaryFolder('folkmoot-redis-')
  const [key, certificate] = [join(directory, 'key.pem'), join(directory, 'certificate.pem')]
  const request = [
    'req',
    '-config',
    devNull,
    '-x509',
    '-newkey',
    'ed25519',
    '-nodes',
    '-subj',
    '/CN=localhost',
  ]
  execFileSync('openssl', [...request, '-keyout', key, '-out', certificate], { stdio: 'ignore' })
  return ['--tls-key-file', key, '--tls-cert-file', certificate, '--tls-auth-clients', 'no']
}

export function isBroker(name: string): name is BrokerName {
  return Object.hasOwn(BROKERS, name)
}

/** Undefined if the broker is not installed. */
export function brokerVersion(name: BrokerName): string | undefined {
  const { error, stdout } = spawnSync(BROKERS[name].command, ['--version'], { encoding: 'utf8' })
  return error === undefined ? /\d+\.\d+\.\d+/.exec(stdout)?.[0] : undefined
}

/** Resolves when the broker listens. It is killed when this process exits. */
export async function startBroker(name: BrokerName): Promise<{ child: ChildProcess; port: number }> {
  const { command, args, ready } = BROKERS[name]
  const port = await unusedPort()
  const child = spawn(command, args(String(port)), { stdio: ['ignore', 'pipe', 'pipe'] })
  killAtExit(child)
  return new Promise((resolve, reject) => {
    let log = ''
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (text: Buffer) => {
        log += text
        if (log.includes(ready)) resolve({ child, port })
      })
    }
    child.once('error', reject).once('close', () => reject(new Error(`${command} exited:\n${log}`)))
  })
}

async function unusedPort(): Promise<number> {
  const server = createServer()
  await once(server.listen(0, HOST), 'listening')
  const address = server.address()
  await once(server.close(), 'close')
  return typeof address === 'object' ? (address?.port ?? 0) : 0
}
