/** What the layers below `folkmoot/objects` must recognize of its traffic. */

/** The start of all its topics. The name of a kind follows after a slash. */
export const OBJECTS_TOPIC_PREFIX = 'folkmoot.objects'
/** The topics on which the holders of a kind talk to each other by themselves. */
export const OBJECTS_CONTROL_PREFIX = `${OBJECTS_TOPIC_PREFIX}.control/`
/** The code of the error with which a holder refuses a call. It never reaches the application. */
export const OBJECT_REFUSAL_CODE = 'ERR_OBJECT_REFUSED'
