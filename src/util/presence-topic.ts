/** The topics on which `folkmoot/presence` exchanges messages by itself. The name of a presence follows it. */
export const PRESENCE_TOPIC_PREFIX = 'folkmoot.presence/'
