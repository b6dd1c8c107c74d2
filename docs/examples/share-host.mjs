/** Hosts the member under PM2. Start it before the workers, and do not reload it. See the guide "Shared member". */
import { handleSignals } from 'folkmoot'
import { cluster } from './share-member.mjs'

handleSignals(cluster)
process.send?.('ready')
