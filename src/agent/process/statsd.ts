/** Sends metrics to statsd over UDP and to statsite over TCP. Errors never affect the agent. */
import { createSocket } from 'node:dgram'
import { connect } from 'node:net'
import { splitHostPort, withPort } from '../go/addresses.ts'
import { packets } from '../metrics/statsd.ts'

const MAX_PACKET_BYTES = 1_400
const STATSD_PORT = 8125
const RECONNECT_DELAY_MS = 5_000

export interface Sink {
  send(lines: readonly string[]): void
  close(): void
}

/** Parses `host:port`. The default port is that of statsd. */
const endpointOf = (address: string) => splitHostPort(withPort(address, STATSD_PORT))

type Send = (lines: readonly string[]) => void

/** A connection that is opened again after an error. Metrics are dropped in the meantime. */
function reconnecting(open: (ready: (send: Send) => void, failed: () => void) => () => void): Sink {
  let send: Send = () => undefined
  let close: () => void = () => undefined
  let retry: NodeJS.Timeout | undefined
  const dial = () => {
    retry = undefined
    const failed = () => {
      if (retry !== undefined) return
      send = () => undefined
      close()
      retry = setTimeout(dial, RECONNECT_DELAY_MS).unref()
    }
    close = open((ready) => {
      send = ready
    }, failed)
  }
  dial()
  return {
    send: (lines) => send(lines),
    close: () => {
      send = () => undefined
      if (retry === undefined) close()
      clearTimeout(retry)
    },
  }
}

/**
 * The socket is connected, so a name is resolved once and not for each packet. Lost
 * packets are ignored.
 */
export function statsd(address: string): Sink {
  const { host, port } = endpointOf(address)
  return reconnecting((ready, failed) => {
    const socket = createSocket(host.includes(':') ? 'udp6' : 'udp4').unref()
    socket.on('error', failed)
    socket.on('connect', () =>
      ready((lines) => {
        for (const packet of packets(lines, MAX_PACKET_BYTES)) socket.send(packet, () => undefined)
      }),
    )
    socket.connect(port, host)
    return () => {
      socket.removeAllListeners().on('error', () => undefined)
      socket.close()
    }
  })
}

export function statsite(address: string): Sink {
  const { host, port } = endpointOf(address)
  return reconnecting((ready, failed) => {
    const socket = connect({ host, port }).unref()
    socket.on('error', () => undefined)
    socket.on('close', failed)
    socket.on('connect', () =>
      ready((lines) => {
        if (!socket.writableNeedDrain) socket.write(lines.join(''))
      }),
    )
    return () => {
      socket.off('close', failed)
      socket.destroy()
    }
  })
}
