/** Topics, whose messages reach all subscribers on all members of a cluster. */
export { streamName, topicOf } from './durable/durable-pages.ts'
export { DurableTopics, type OldMessage, TransactionMessages } from './durable/durable-topics.ts'
export type { TopicOrigin } from './durable/topic-cursor.ts'
export { TopicsLease } from './durable/topics-lease.ts'
export { checkTopic } from './gossip/checks.ts'
export { Topics } from './gossip/topics.ts'
export { PubSub, parseScopedName } from './pubsub-service.ts'
export { TopicAccess } from './topic-access.ts'
