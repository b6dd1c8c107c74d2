/** A binary parser for Socket.IO that keeps more kinds of values than JSON and MessagePack. */
import { EventEmitter } from 'node:events'
import { deserialize, serialize } from 'node:v8'

export const v8Parser = {
  Encoder: class {
    encode = (packet: object) => [serialize({ ...packet })]
  },
  Decoder: class extends EventEmitter {
    add = (bytes: Buffer) => this.emit('decoded', deserialize(Buffer.from(bytes)))
    destroy = () => undefined
  },
}
