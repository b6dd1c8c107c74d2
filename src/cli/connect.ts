/**
 * Connects to an agent over TCP, a socket file or a named pipe. Errors have Go's wording, since
 * scripts compare them.
 */
import { connect, isIP, type Socket } from 'node:net'
import { AddressError, splitHostPort } from '../agent/go/addresses.ts'
import { goReason } from '../agent/go/errors.ts'
import { RpcClient } from '../agent/rpc/client.ts'
import { RPC_VERSION } from '../agent/rpc/records.ts'
import { formatAddress } from '../wire/address.ts'

/** Milliseconds to connect, and to get the response to the handshake. */
const CONNECT_TIMEOUT_MS = 10_000

/** Resolves with a client after the handshake and, with a key, after authentication. */
export async function dialAgent(address: string, authKey: string): Promise<RpcClient> {
  const socket = await openSocket(targetOf(address))
  socket.setNoDelay(true)
  const client = new RpcClient({
    write: (bytes) => {
      socket.write(bytes)
    },
    close: () => socket.destroy(),
  })
  socket.on('data', (bytes) => client.onData(bytes))
  socket.on('error', (error) => client.onEnded(error))
  socket.on('close', () => client.onEnded())
  // An agent that accepts the connection may not respond.
  const timeout = setTimeout(() => client.close(), CONNECT_TIMEOUT_MS)
  try {
    await client.call('handshake', RPC_VERSION)
    if (authKey !== '') await client.call('auth', authKey)
    return client
  } catch (error) {
    client.close()
    throw error
  } finally {
    clearTimeout(timeout)
  }
}

type DialTarget = { path: string } | { host: string; port: number }

function targetOf(address: string): DialTarget {
  if (address === '') throw new Error('dial tcp: missing address')
  if (/[/\\]/.test(address)) return { path: address.replace(/^unix:(\/\/(?=\/))?/, '') }
  try {
    const { host, port } = splitHostPort(address)
    return { host: host === '' ? '127.0.0.1' : host, port }
  } catch (error) {
    throw error instanceof AddressError ? new Error(`dial tcp: ${error.message}`) : error
  }
}

function openSocket(target: DialTarget): Promise<Socket> {
  const { host } = 'path' in target ? { host: '' } : target
  const shown = 'path' in target ? `unix ${target.path}` : `tcp ${formatAddress(host, target.port)}`
  return new Promise((resolve, reject) => {
    const socket = connect(target)
    const fail = (reason: string) => {
      socket.destroy()
      reject(new Error(reason))
    }
    const timeout = setTimeout(() => fail(`dial ${shown}: i/o timeout`), CONNECT_TIMEOUT_MS)
    socket.once('connect', () => {
      clearTimeout(timeout)
      socket.removeAllListeners('error')
      resolve(socket)
    })
    socket.once('error', (error) => {
      clearTimeout(timeout)
      const code = 'code' in error ? String(error.code) : ''
      if (code === 'ENOTFOUND' && isIP(host) === 0) fail(`dial tcp: lookup ${host}: no such host`)
      else fail(`dial ${shown}: ${goReason(error, 'connect')}`)
    })
  })
}
