/**
 * A name server that answers questions for IPv4 addresses and ignores all others, as some
 * routers do. Arguments: its own address, and the address that it gives for every name. It
 * prints a line for each question.
 */
import { createSocket } from 'node:dgram'
import { parseIp } from '../../../src/wire/address.ts'

const [own, answer] = process.argv.slice(2)
const A = 1
const HEADER = 12

const socket = createSocket('udp4', (question, { address, port }) => {
  // The name ends with an empty label. Type and class follow.
  const end = question.indexOf(0, HEADER) + 5
  const type = question.readUInt16BE(end - 4)
  console.log(`type ${type}`)
  if (type !== A) return
  const head = Buffer.from([question[0], question[1], 0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0])
  const record = Buffer.from([0xc0, HEADER, 0, A, 0, 1, 0, 0, 0, 5, 0, 4])
  const ip = parseIp(answer) ?? Buffer.alloc(4)
  socket.send(Buffer.concat([head, question.subarray(HEADER, end), record, ip]), port, address)
})
socket.bind(53, own, () => console.log('ready'))
