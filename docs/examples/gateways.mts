/** Two Socket.IO gateways of NestJS. See the guide "Socket.IO". */
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { IoAdapter } from '@nestjs/platform-socket.io'
import { SubscribeMessage, WebSocketGateway } from '@nestjs/websockets'
import { Cluster, handleSignals } from 'folkmoot'
import { createAdapter } from 'folkmoot/socket.io'
import type { Server, ServerOptions, Socket } from 'socket.io'

const [nodeName, ...seeds] = process.argv.slice(2)
const tags = { role: 'web' }
const cluster = await Cluster.create({ nodeName, bind: '127.0.0.1:0', seeds, tags, ready: false })
const adapter = await createAdapter(cluster, { tags })
const ioServers: Server[] = []

class ClusterIoAdapter extends IoAdapter {
  override createIOServer(port: number, options?: ServerOptions) {
    const allowRequest: ServerOptions['allowRequest'] = (_, callback) =>
      callback(null, io.httpServer.listening)
    const io: Server = super
      .createIOServer(port, { ...options, allowRequest } as ServerOptions)
      .adapter(adapter)
    ioServers.push(io)
    return io
  }
}

@WebSocketGateway()
class ChatGateway {
  @SubscribeMessage('say')
  say(socket: Socket, text: string) {
    socket.broadcast.emit('said', text)
  }
}

@WebSocketGateway({ path: '/admin' })
class AdminGateway {}

@Module({ providers: [ChatGateway, AdminGateway] })
class AppModule {}

await cluster.warmUp({ tags })
const app = await NestFactory.create(AppModule)
app.useWebSocketAdapter(new ClusterIoAdapter(app))
await app.listen(0, '127.0.0.1')

const until = () => Promise.all(ioServers.map((io) => io.close()))
handleSignals(cluster, { server: app.getHttpServer(), drain: { until }, ended: () => app.close() })
await cluster.setReady()
console.log(await app.getUrl())
