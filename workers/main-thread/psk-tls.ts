/**
 * TLS 1.3 for a direct connection, authenticated by a pre-shared key and by nothing else. OpenSSL adds an
 * ephemeral key exchange to such a key, and Node.js has no early data.
 *
 * Each connection has its own context, without a certificate, an authority or a session cache. So no
 * session can be resumed, and nothing that the process trusts applies here.
 */
import type { OnReadOpts, Socket } from 'node:net'
import type { SecureContextOptions, TLSSocket } from 'node:tls'
import type { TlsTerms } from '../../src/links/context.ts'

/** Runtimes with another TLS library than OpenSSL lack pre-shared keys. */
export const HAS_PSK_TLS =
  ['bun', 'deno', 'electron'].every((runtime) => !(runtime in process.versions)) &&
  Reflect.get(process.features, 'openssl_is_boringssl') !== true

const IDENTITY = 'folkmoot'

const contextOptions = (): SecureContextOptions => ({
  minVersion: 'TLSv1.3',
  maxVersion: 'TLSv1.3',
  // Node.js binds a pre-shared key to SHA-256, which rules out the suite with AES-256.
  ciphers: 'TLS_AES_128_GCM_SHA256',
  ecdhCurve: 'X25519',
  ca: [],
  // The build loads node:crypto late, and so imports only its functions.
  secureOptions: process.getBuiltinModule('node:crypto').constants.SSL_OP_NO_TICKET,
})

/**
 * Runs the handshake on an open socket, and passes the encrypted socket to `onSecure`. Any failure closes
 * the given socket, and closing that ends the handshake.
 */
export function startTls(socket: Socket, terms: TlsTerms, onSecure: (secured: TLSSocket) => void): void {
  const onHandshake = (secured: TLSSocket): void => {
    // This is how OpenSSL reports that the handshake has used the key.
    if (!secured.isSessionReused()) return void socket.destroy()
    // Node.js leaves a socket open after a record that is not authentic.
    secured.on('error', (error) => {
      if ('code' in error && String(error.code).startsWith('ERR_SSL_')) terms.onForgery()
      secured.destroy()
    })
    onSecure(secured)
  }
  // Otherwise an end during the handshake would leave the socket open.
  socket.allowHalfOpen = false
  try {
    if (terms.role === 'responder') accept(socket, terms.key, onHandshake)
    else connect(socket, terms.key, onHandshake)
  } catch {
    // The process has a configuration of OpenSSL that forbids these options.
    socket.destroy()
  }
}

/** Only a server reports the errors of its sockets after the handshake. This one never listens. */
function accept(socket: Socket, key: Uint8Array, onHandshake: (secured: TLSSocket) => void): void {
  const options = { ...contextOptions(), pskCallback: () => key }
  const server = loadTls().createServer(options, onHandshake)
  server.on('tlsClientError', () => socket.destroy())
  server.emit('connection', socket)
}

function connect(socket: Socket, key: Uint8Array, onHandshake: (secured: TLSSocket) => void): void {
  const secured = loadTls().connect({
    ...contextOptions(),
    socket,
    pskCallback: () => ({ psk: key, identity: IDENTITY }),
    // The default depends on NODE_TLS_REJECT_UNAUTHORIZED.
    rejectUnauthorized: true,
  })
  secured.on('error', () => socket.destroy())
  secured.once('secureConnect', () => onHandshake(secured))
}

/** Most processes never need the module, which takes several milliseconds to load. */
function loadTls(): typeof import('node:tls') {
  return process.getBuiltinModule('node:tls')
}

/**
 * Makes a TLS socket read into a buffer. Node.js drops the option `onread` for TLS on an open socket, so this
 * sets what the option would. That is not documented: if Node.js changes it, the socket emits `data`.
 */
export function readTlsInto(secured: TLSSocket, { buffer, callback }: OnReadOpts): void {
  const handle = Object(Reflect.get(secured, '_handle'))
  const [bufferKey, callbackKey] = ['kBuffer', 'kBufferCb'].map((name) =>
    Object.getOwnPropertySymbols(secured).find(({ description }) => description === name),
  )
  if (bufferKey === undefined || callbackKey === undefined || typeof handle.useUserBuffer !== 'function')
    return
  Object.assign(secured, { [bufferKey]: buffer, [callbackKey]: callback })
  handle.useUserBuffer(buffer)
}
