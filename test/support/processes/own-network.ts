/**
 * Programs in their own network namespace, where only they use the loopback, and the counters of
 * the kernel count only them. The namespace has no name, so it ends with its last process, and its
 * firewall rules with it. This needs `unshare`, `ip`, and root or user namespaces.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { killAtExit } from './child-process.ts'
import { works } from './namespaces.ts'

const UNSHARE_ARGUMENTS = [
  ...(process.getuid?.() === 0 ? [] : ['--map-root-user']),
  ...['--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh'],
]

let isAvailable: boolean | undefined

export function hasOwnNetwork(): boolean {
  isAvailable ??= works('unshare', ...UNSHARE_ARGUMENTS, 'true')
  return isAvailable
}

/**
 * Runs a module until it ends, and returns its output. Its first argument is `own`, or `shared` if
 * it has to use the loopback of this process.
 */
export function runInOwnNetwork(module: string, args: readonly string[]): Promise<string> {
  if (!hasOwnNetwork()) return outputOf([process.execPath, module, 'shared', ...args])
  return outputOf(['unshare', ...UNSHARE_ARGUMENTS, process.execPath, module, 'own', ...args])
}

async function outputOf([program, ...args]: readonly string[]): Promise<string> {
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  killAtExit(child)
  let output = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text
  })
  const [exit] = await once(child, 'close')
  if (exit !== 0) throw new Error(`${args.join(' ')} failed with status ${exit}: ${output}`)
  return output
}

/** The traffic of a namespace so far. */
export interface Traffic {
  /** The number of UDP packets sent. */
  datagrams: number
  /** The number of TCP connections that were dialled, with or without success. */
  connections: number
  /** The bytes over loopback, including headers and streams. */
  bytes: number
}

/** The traffic in the namespace of this process, by the counters of the kernel. */
export function trafficSoFar(): Traffic {
  const snmp = readFileSync('/proc/self/net/snmp', 'utf8').split('\n')
  const counter = (protocol: string, name: string) => {
    const [names, values] = snmp.filter((line) => line.startsWith(protocol)).map((line) => line.split(' '))
    return Number(values[names.indexOf(name)])
  }
  const dev = readFileSync('/proc/self/net/dev', 'utf8').split('\n')
  const loopback = dev.find((line) => line.trim().startsWith('lo:')) ?? ''
  const [, received = '0'] = loopback.trim().split(/\s+/)
  return {
    datagrams: counter('Udp:', 'OutDatagrams'),
    connections: counter('Tcp:', 'ActiveOpens'),
    bytes: Number(received),
  }
}
