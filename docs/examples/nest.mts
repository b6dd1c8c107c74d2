/** A service of NestJS that is a member. See the guide "Frameworks and bundlers". */
import { Controller, Get, Inject, Module, Param } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { Cluster, handleSignals } from 'folkmoot'
import { health } from 'folkmoot/dashboard'

const [nodeName, ...seeds] = process.argv.slice(2)
const tags = { role: 'web' }

async function createCluster(): Promise<Cluster> {
  const cluster = await Cluster.create({ nodeName, bind: '127.0.0.1:0', seeds, tags, ready: false })
  await cluster.waitForJoin()
  return cluster
}

@Controller()
class OwnerController {
  constructor(@Inject(Cluster) private readonly cluster: Cluster) {}

  @Get('owner/:key')
  owner(@Param('key') key: string) {
    return this.cluster.owner(key, { tags })?.name
  }
}

@Module({ controllers: [OwnerController], providers: [{ provide: Cluster, useFactory: createCluster }] })
class AppModule {}

const app = await NestFactory.create(AppModule)
const cluster = app.get<Cluster>(Cluster)
app.use(health(cluster))
await app.listen(0, '127.0.0.1')
handleSignals(cluster, { server: app.getHttpServer(), ended: () => app.close() })
await cluster.warmUp({ tags })
await cluster.setReady()
console.log(await app.getUrl())
