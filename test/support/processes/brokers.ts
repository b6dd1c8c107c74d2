/** Servers of NATS and Redis on loopback. Debian's packages are `nats-server` and `redis-server`. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { temporaryFolder } from '../local.ts'
import { createCertificate } from '../servers/certificates.ts'
import { killAtExit } from './child-process.ts'

export const HOST = '127.0.0.1'

export type BrokerName = 'NATS' | 'NATS+TLS' | 'JetStream' | 'Redis' | 'Redis+TLS'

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
  'NATS+TLS': { ...NATS, args: (port) => [...NATS.args(port), '-c', natsTlsConfiguration()] },
  JetStream: {
    ...NATS,
    args: (port) => [...NATS.args(port), '-js', '-sd', temporaryFolder('folkmoot-nats-')],
  },
  Redis: REDIS,
  'Redis+TLS': { ...REDIS, args: (port) => [...REDIS.args('0'), '--tls-port', port, ...redisTlsArgs()] },
}

/** Writes a self-signed certificate, and returns the paths. */
function certificateFiles(): { folder: string; key: string; cert: string } {
  const folder = temporaryFolder('folkmoot-broker-')
  const paths = { folder, key: join(folder, 'key.pem'), cert: join(folder, 'certificate.pem') }
  const { key, cert } = createCertificate('broker')
  writeFileSync(paths.key, key)
  writeFileSync(paths.cert, cert)
  return paths
}

function redisTlsArgs(): string[] {
  const { key, cert } = certificateFiles()
  return ['--tls-key-file', key, '--tls-cert-file', cert, '--tls-auth-clients', 'no']
}

/** Only a file can raise the size of a payload above 1 MiB. */
function natsTlsConfiguration(): string {
  const { folder, key, cert } = certificateFiles()
  const path = join(folder, 'nats.conf')
  writeFileSync(path, `max_payload: 32MB\ntls { key_file: "${key}", cert_file: "${cert}" }\n`)
  return path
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

export async function unusedPort(): Promise<number> {
  const server = createServer()
  await once(server.listen(0, HOST), 'listening')
  const address = server.address()
  await once(server.close(), 'close')
  return typeof address === 'object' ? (address?.port ?? 0) : 0
}
