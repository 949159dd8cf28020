// The calls of PagerDuty's library for JavaScript. It pages only through URLs that contain `.com/`, so it keeps its own hosts.
const assert = require('node:assert');
const { api, trigger, acknowledge, resolve, change } = require('@pagerduty/pdjs');

const { TOKEN, KEY, SERVICE, SCHEDULE, BOB } = process.env;
const pd = api({ token: TOKEN });

async function call(name, request, holds = () => true) {
  try {
    const response = await request;
    assert(response.ok !== false && holds(response), JSON.stringify(response.data));
    console.log(name);
    return response.data;
  } catch (error) {
    console.log(`${name}\t${error}`);
  }
}

async function main() {
  const payload = { summary: 'disk full', source: 'db-1', severity: 'critical' };
  for (const [name, send] of Object.entries({ trigger, acknowledge, resolve, change })) {
    await call(name, send({ data: { routing_key: KEY, dedup_key: 'disk', payload } }));
  }
  const service = { id: SERVICE, type: 'service_reference' };
  const { incident } = await call('create', pd.post('/incidents', { data: { incident: { title: 'by hand', service } } }));
  const at = `/incidents/${incident.id}`;
  await call('note', pd.post(`${at}/notes`, { data: { note: { content: 'looking' } } }));
  for (const status of ['acknowledged', 'resolved']) {
    await call(status, pd.put(at, { data: { incident: { status } } }), (it) => it.data.incident.status === status);
  }
  for (const path of ['incidents', 'users', 'teams', 'services', 'schedules', 'escalation_policies', 'oncalls', 'log_entries']) {
    await call(path, pd.get(`/${path}`), (it) => it.resource.length > 0);
  }
  await call('all, in pages', pd.all('/users', { queryParameters: { limit: 1 } }), (it) => it.resource.length === 3);
  const queryParameters = { 'statuses[]': ['triggered', 'resolved'], sort_by: 'urgency:asc,created_at:desc' };
  await call('a filter', pd.get('/incidents', { queryParameters }), (it) => it.resource[0].id === incident.id);
  const [start, end] = [1, 2].map((days) => new Date(Date.now() + days * 86_400_000).toISOString());
  const overrides = [{ start, end, user: { id: BOB, type: 'user_reference' } }];
  const [{ override }] = await call('override', pd.post(`/schedules/${SCHEDULE}/overrides`, { data: { overrides } }));
  await call('delete', pd.delete(`/schedules/${SCHEDULE}/overrides/${override.id}`));
}

main();
