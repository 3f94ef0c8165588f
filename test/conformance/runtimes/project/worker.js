import { newClient } from './client.js'
import { check, exercise } from './exercise.js'

export default {
  async test(_, env) {
    const client = newClient(JSON.parse(env.CONFIG))
    await exercise(client).finally(() => client.disconnect())
    const { code } = await client.replica({ tables: ['notes'] }).catch((error) => error)
    check('replica', code === 'REPLICA_UNSUPPORTED')
    console.log('ok')
  },
}
