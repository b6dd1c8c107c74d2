/**
 * `decode`: prints the content of a packet, a capture or live traffic by layers, and why a
 * member would drop it.
 */
import { type Command, FORMAT_FLAG } from '../command.ts'

export const decode: Command = {
  summary: 'Decode packets',
  usage: 'decode [options] [hex ...]',
  about:
    'Decodes packets from hex arguments, a tcpdump capture or a UDP port, and shows why a member would drop them.',
  examples: ['decode -file=gossip.pcap', 'decode -listen=127.0.0.1:7000'],
  flags: {
    file: { kind: 'text', help: 'capture file (pcap) to read' },
    format: FORMAT_FLAG,
    key: { kind: 'texts', isKey: true, help: 'base64 key to decrypt packets with; may be repeated' },
    label: { kind: 'text', help: 'label of the cluster' },
    listen: { kind: 'text', help: 'UDP address (ip:port) to listen on until interrupted' },
    port: { kind: 'int', help: 'decode only captured packets from or to this port (default 7946)' },
    stream: { kind: 'bool', help: 'decode the bytes as one direction of a TCP stream' },
  },
  async run(flags, environment) {
    // The codec is large, and no other command needs it.
    const { showAll } = await import('../decode-output.ts')
    return showAll(flags, environment)
  },
}
