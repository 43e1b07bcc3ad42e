// Tests Realtime with the official client.
//
// A test shows that something does not arrive by waiting for a later event: events keep their order.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { after, before, describe, test } from 'node:test'
import { join, until } from './clients.mjs'

const REMOVE = `SET client_min_messages = warning;
  DROP POLICY IF EXISTS judge_read ON realtime.messages; DROP POLICY IF EXISTS judge_write ON realtime.messages;
  DROP TABLE IF EXISTS judge_deals, judge_members CASCADE; DROP FUNCTION IF EXISTS judge_tell;`
const DEALS = ['postgres_changes', { event: '*', schema: 'public', table: 'judge_deals' }]
/** Another replica may still have to deliver the rows of earlier tests. */
const dealsFrom = (id) => ['postgres_changes', { ...DEALS[1], filter: `id=gte.${id}` }]
const BROADCASTS = ['broadcast', { event: '*' }]

/**
 * `client(claims, options)` returns a client with a token, or with the public key alone. If there is a `fault`, clients must
 * outlast it.
 */
export const testRealtime = ({ client, sql, skip, fault }) => describe('Realtime', { skip }, () => {
  const [ann, ben] = [randomUUID(), randomUUID()]
  const user = (sub, options) => client({ sub, role: 'authenticated' }, options)
  const titles = ({ events }) => events.map((event) => `${event.eventType} ${event.new.title ?? event.old.id}`)
  const untilTitle = (title, ...all) =>
    until(`${title} arrives`, () => all.every(({ events }) => events.some((event) => event.new.title === title)))

  before(() => sql(`${REMOVE}
    CREATE TABLE judge_members (member uuid, organisation text);
    INSERT INTO judge_members VALUES ('${ann}', 'a'), ('${ben}', 'b');
    CREATE TABLE judge_deals (
      id int PRIMARY KEY, organisation text, title text, amount numeric, tags text[], due timestamptz, margin int DEFAULT 7);
    ALTER TABLE judge_members ENABLE ROW LEVEL SECURITY;
    ALTER TABLE judge_deals ENABLE ROW LEVEL SECURITY, REPLICA IDENTITY FULL;
    CREATE POLICY own ON judge_members TO authenticated USING (member = auth.uid());
    CREATE POLICY own ON judge_deals TO authenticated
      USING (organisation = 'all' OR organisation IN (SELECT organisation FROM judge_members));
    GRANT ALL ON judge_members, judge_deals TO anon, authenticated, service_role;
    REVOKE SELECT ON judge_deals FROM authenticated;
    GRANT SELECT (id, organisation, title, amount, tags, due) ON judge_deals TO authenticated;
    ALTER PUBLICATION supabase_realtime ADD TABLE judge_deals;

    CREATE POLICY judge_read ON realtime.messages FOR SELECT TO authenticated
      USING (realtime.topic() IN (SELECT 'judge-' || organisation FROM judge_members) OR realtime.topic() = 'judge-news');
    CREATE POLICY judge_write ON realtime.messages FOR INSERT TO authenticated
      WITH CHECK (realtime.topic() IN (SELECT 'judge-' || organisation FROM judge_members));`))
  after(() => sql(REMOVE))

  test('users get only the rows and columns that the API gives them', async (t) => {
    const [ofAnn, ofBen] = [await join(t, user(ann), 'deals', [DEALS]), await join(t, user(ben, { vsn: '1.0.0' }), 'deals', [DEALS])]
    const [ofAnyone, ofService] = [await join(t, client(), 'deals', [DEALS]), await join(t, client({ role: 'service_role' }), 'deals', [DEALS])]

    sql(`INSERT INTO judge_deals VALUES (1, 'a', 'first', 1.5, '{"x,y"}', '2030-01-02 03:04+01'), (2, 'b', 'second', 2, NULL, NULL);
      UPDATE judge_deals SET title = 'won' WHERE id = 1; INSERT INTO judge_deals VALUES (3, 'all', 'end')`)
    await untilTitle('end', ofAnn, ofBen, ofService)

    // The policy reads another table, so only the service gets the earlier version.
    assert.deepEqual(titles(ofAnn), ['INSERT won', 'UPDATE won', 'INSERT end'])
    assert.deepEqual(titles(ofBen), ['INSERT second', 'INSERT end'])
    const row = { id: 1, organisation: 'a', title: 'first', amount: 1.5, tags: ['x,y'], due: '2030-01-02T02:04:00+00:00' }
    assert.deepEqual([ofAnn.events[1].new, ofAnn.events[1].old], [{ ...row, title: 'won' }, { id: 1 }])
    assert.deepEqual(ofService.events[0].new, { ...row, margin: 7 })

    sql('DELETE FROM judge_deals WHERE id = 2')
    await until('the delete arrives', () => ofAnn.events.length === 4 && ofService.events.length === 5)
    assert.deepEqual([ofAnn.events[3].old, ofService.events[4].old.title, ofAnyone.events], [{ id: 2 }, 'second', []])
  })

  test('a row that changes hands shows nothing of its past', async (t) => {
    const [ofAnn, ofBen] = [await join(t, user(ann), 'deals', [DEALS]), await join(t, user(ben), 'deals', [DEALS])]

    sql(`INSERT INTO judge_deals VALUES (10, 'a', 'secret'); UPDATE judge_deals SET organisation = 'b', title = 'handed' WHERE id = 10;
      INSERT INTO judge_deals VALUES (11, 'all', 'end')`)
    await untilTitle('end', ofAnn, ofBen)

    assert.deepEqual([titles(ofAnn), titles(ofBen)], [['INSERT end'], ['INSERT handed', 'UPDATE handed', 'INSERT end']])
    assert.deepEqual(ofBen.events[1].old, { id: 10 })
  })

  test('filters choose rows, and reveal no hidden column', async (t) => {
    const filters = {
      'amount=eq.2.50': [21], 'amount=gt.9': [22], 'title=in.(pear, "a,b")': [21, 22], 'title=ilike.P%': [21], 'amount=is.null': [23],
      'amount=neq.10,title=not.eq.x': [21], 'due=lt.2030-01-01 01:00+02': [21], 'margin=eq.7': [],
    }
    const ofAnn = user(ann)
    const listen = (filter) => join(t, ofAnn, filter, [['postgres_changes', { ...DEALS[1], event: 'INSERT', filter }]])
    const all = []
    for (const filter of Object.keys(filters)) all.push(await listen(filter))
    const [wrong, last] = [await listen('amount=eq.much'), await listen('id=eq.23')]

    sql(`INSERT INTO judge_deals VALUES (21, 'a', 'pear', 2.5, NULL, '2029-12-31 22:00Z'), (22, 'a', 'a,b', 10, NULL, '2030-01-01Z');
      INSERT INTO judge_deals VALUES (23, 'a', 'end')`)
    await untilTitle('end', last, all[4])

    assert.deepEqual(all.map(({ events }) => events.map((event) => event.new.id)), Object.values(filters))
    assert.match(wrong.problems[0], /does not fit the column amount/)
  })

  test('broadcasts come from clients, over HTTP and from the database', async (t) => {
    const name = `judge-${randomUUID()}`
    const sender = await join(t, client(), name, [BROADCASTS], { broadcast: { ack: true } })
    const listeners = []
    for (const vsn of ['2.0.0', '1.0.0', '2.0.0', '1.0.0']) listeners.push(await join(t, client(undefined, { vsn }), name, [BROADCASTS]))
    const untilCount = (count) => until(`${count} have arrived`, () => listeners.every(({ events }) => events.length >= count))

    const large = 'é'.repeat(50_000)
    assert.equal(await sender.channel.send({ type: 'broadcast', event: 'socket', payload: { large } }), 'ok')
    await untilCount(1)
    await client().channel(name).httpSend('http', { n: 2 })
    await untilCount(2)
    sql(`BEGIN; SELECT realtime.send('{}', 'never', '${name}', false); ROLLBACK;
      SELECT realtime.send('{}', 'private', '${name}'); SELECT realtime.send('{"n": 3}', 'database', '${name}', false)`)
    await untilCount(3)

    for (const { events } of listeners) {
      const seen = events.map(({ event, payload }) => [event, payload.n ?? payload.large === large])
      assert.deepEqual(seen, [['socket', true], ['http', 2], ['database', 3]])
    }
    await until('the sender has the last', () => sender.events.length >= 2)
    assert.deepEqual(sender.events.map(({ event }) => event), ['http', 'database'])

    sql(`SET bytea_output = escape; SELECT realtime.send_binary(decode('de00ef', 'hex'), 'bytes', '${name}', false)`)
    await until('the bytes arrive', () => listeners[0].events.length === 4)
    assert.equal(Buffer.from(listeners[0].events[3].payload).toString('hex'), 'de00ef')
  })

  test('policies decide who reads and writes a private channel', async (t) => {
    const config = { private: true, broadcast: { ack: true, self: true } }
    const ofAnn = await join(t, user(ann), 'judge-a', [BROADCASTS], config)
    const [ofBen, inPublic] = [await join(t, user(ben), 'judge-a', [BROADCASTS], config), await join(t, user(ben), 'judge-a', [BROADCASTS])]
    const reader = await join(t, user(ben), 'judge-news', [BROADCASTS], config)
    assert.deepEqual([ofAnn.states[0], ofBen.states[0], reader.states[0]], ['SUBSCRIBED', 'CHANNEL_ERROR', 'SUBSCRIBED'])

    const send = ({ channel }, event) => channel.send({ type: 'broadcast', event, payload: {} })
    assert.deepEqual([await send(reader, 'forged'), await send(inPublic, 'public'), await send(ofAnn, 'own')], ['error', 'ok', 'ok'])
    const overHttp = user(ben)
    await overHttp.realtime.setAuth()
    await assert.rejects(overHttp.channel('judge-a', { config }).httpSend('forged', {}), /no policy/)
    sql(`CREATE FUNCTION judge_tell() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
        PERFORM realtime.broadcast_changes('judge-a', TG_OP, TG_OP, TG_TABLE_NAME, TG_TABLE_SCHEMA, NEW, OLD); RETURN NULL; END $$;
      CREATE TRIGGER tell AFTER INSERT ON judge_deals FOR EACH ROW EXECUTE FUNCTION judge_tell();
      INSERT INTO judge_deals VALUES (30, 'a', 'told'); DROP TRIGGER tell ON judge_deals;
      SELECT realtime.send('{}', 'end', 'judge-a', false)`)
    await until('both have their last', () => ofAnn.events.length >= 2 && inPublic.events.length)

    const names = ({ events }) => events.map(({ event }) => event)
    assert.deepEqual([ofAnn, ofBen, inPublic, reader].map(names), [['own', 'INSERT'], [], ['end'], []])
    assert.equal(ofAnn.events[1].payload.record.title, 'told')
  })

  test('presence shows who is there', async (t) => {
    const name = `judge-${randomUUID()}`
    const enter = (key, own = client()) => join(t, own, name, [['presence', { event: 'sync' }]], { presence: { key } })
    const moods = ({ channel }) => Object.entries(channel.presenceState()).map(([key, all]) => `${key} ${all.map((it) => it.mood)}`).sort().join()
    const leaver = client()
    const first = await enter('ann', leaver)
    await first.channel.track({ mood: 'new' })
    const second = await enter('ben')
    await second.channel.track({ mood: 'calm' })
    await first.channel.track({ mood: 'busy' })
    await until('both see both', () => [first, second].every((it) => moods(it) === 'ann busy,ben calm'))

    await leaver.realtime.disconnect()
    await until('one has left', () => moods(second) === 'ben calm')
  })

  test('a socket ends when its token expires', async (t) => {
    const exp = Math.floor(Date.now() / 1000) + 8
    const ofAnn = await join(t, client({ sub: ann, role: 'authenticated', exp }), 'deals', [dealsFrom(40)])
    await until('it has ended', () => ofAnn.problems.some((problem) => problem.includes('expired')))
    assert.ok(Date.now() >= exp * 1000 - 5000)

    const ofBen = await join(t, user(ben), 'deals', [DEALS])
    sql(`INSERT INTO judge_deals VALUES (40, 'all', 'end')`)
    await untilTitle('end', ofBen)
    assert.deepEqual(ofAnn.events, [])
  })

  if (!fault) return
  test('clients reconnect by themselves after a fault, and still get only their own', async (t) => {
    const both = [await join(t, user(ann), 'deals', [dealsFrom(50)]), await join(t, user(ben), 'deals', [dealsFrom(50)])]
    const begun = Date.now()
    await fault()

    await until('both are back', () => both.every(({ states }) => states.length > 2 && states.at(-1) === 'SUBSCRIBED'))
    t.diagnostic(`back within ${Date.now() - begun} ms, the fault's own time included`)
    sql(`INSERT INTO judge_deals VALUES (50, 'a', 'of Ann'), (51, 'b', 'of Ben'), (52, 'all', 'end')`)
    await untilTitle('end', ...both)
    assert.deepEqual(both.map(titles), [['INSERT of Ann', 'INSERT end'], ['INSERT of Ben', 'INSERT end']])
  })
})
