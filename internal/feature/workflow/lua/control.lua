-- Retries or cancels a workflow. The level is 0 for a retry, or else that of stop.
local id, level = ...
local run = redis.call('HGET', key .. ':ids', id)
local w = run and open(run)
level = tonumber(level)
if not w then return {'refused', 'missing', '', ''} end
if level > 0 and w.state == 'running' then
  if level > w.stop then stop(w, level, 'cancel') end
elseif level == 0 and w.state ~= 'succeeded' and w.D + w.F + w.C + w.stop > 0 then
  write('HSET', w.hash, 'stopped', '')
  setWorkflowState(w, 'running', now() + redis.call('HGET', w.hash, 'timeout'))
  w.stop, w.retry, w.owner = 0, 1, true
  restart(w)
elseif w.state ~= 'cancelled' then
  return {'refused', w.state, '', ''}
end
return advanceAll()
