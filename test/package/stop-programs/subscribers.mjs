/** The four clients of `subscriptions.mjs`, with their default options. Its argument is a port. */
import { createTRPCClient, createWSClient, httpSubscriptionLink, wsLink } from '@trpc/client'
import { EventSource } from 'eventsource'
import { createClient as createSseClient } from 'graphql-sse'
import { createClient as createWsClient } from 'graphql-ws'

const host = `127.0.0.1:${process.argv[2]}`

function graphql(name, client) {
  client.subscribe(
    { query: 'subscription { status(order: 42) }' },
    {
      next: ({ data }) => console.log(`${name} from ${data.status}`),
      error: (error) => console.log(`${name} has ended: ${error}`),
      complete: () => console.log(`${name} has ended: complete`),
    },
  )
}

function trpc(name, link) {
  createTRPCClient({ links: [link] }).status.subscribe(undefined, {
    onData: (status) => console.log(`${name} from ${status}`),
    onError: (error) => console.log(`${name} has ended: ${error}`),
    onComplete: () => console.log(`${name} has ended: complete`),
  })
}

graphql('graphql-sse', createSseClient({ url: `http://${host}/graphql` }))
graphql('graphql-ws', createWsClient({ url: `ws://${host}/graphql` }))
trpc('trpc-sse', httpSubscriptionLink({ url: `http://${host}/trpc`, EventSource }))
trpc('trpc-ws', wsLink({ client: createWSClient({ url: `ws://${host}/trpc` }) }))
