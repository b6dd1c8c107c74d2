/**
 * A transport of an application: UDP and TCP with every byte inverted, so that only members with
 * the same transport understand each other.
 */
import { type StreamEvents, type Streams, sockets, type Transport } from 'folkmoot'

const inverted = (bytes: Uint8Array): Uint8Array => bytes.map((byte) => byte ^ 0xff)

const transport: Transport = {
  packets: (events) => {
    const udp = sockets.packets({
      packet: (bytes, ip, port) => events.packet(inverted(bytes), ip, port),
      unsent: (seqNo, error) => events.unsent(seqNo, error),
    })
    return {
      bind: (ip, port) => udp.bind(ip, port),
      send: (packet, ip, port, seqNo) => udp.send(inverted(packet), ip, port, seqNo),
      close: () => udp.close(),
    }
  },
  streams: (events: StreamEvents): Streams => {
    const tcp = sockets.streams({
      accepted: (stream, ip, port) => events.accepted(stream, ip, port),
      connected: (stream) => events.connected(stream),
      data: (stream, bytes) => events.data(stream, inverted(bytes)),
      closed: (stream, error) => events.closed(stream, error),
    })
    return {
      listen: (ip, port) => tcp.listen(ip, port),
      dial: (stream, ip, port) => tcp.dial(stream, ip, port),
      write: (stream, bytes) => tcp.write(stream, inverted(bytes)),
      end: (stream) => tcp.end(stream),
      destroy: (stream) => tcp.destroy(stream),
      close: () => tcp.close(),
    }
  },
}

export default transport
export const noTransport = { packets: 1 }
