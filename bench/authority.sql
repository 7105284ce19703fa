-- The strongest tier that says anything decides; in it the highest confidence, then the newer
-- claim, then the smaller id.
-- Winner first, then the others in the order in which `GET /v1/query?lens=authority` lists them.
select id, value, agent, confidence, tier, made_at
from claims
where subject = $1 and predicate = $2 and lifecycle < 3
order by tier, confidence desc, made_at desc, id
