/** The handler of a simulated thread. The query of this module's URL is the name of its worker. */
import type { HandledMessage } from 'folkmoot'
import { workInThread } from './job-services.ts'

export default (message: HandledMessage) => workInThread(new URL(import.meta.url).search.slice(1), message)
