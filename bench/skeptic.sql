-- Each author has one voice, its newest claim, and weighs what it is sure of. One row a value with
-- its share and who holds it, and how contested the question is: entropy over what it could be at
-- most.
with voices as (
    select distinct on (agent) agent, id, value, confidence
    from claims
    where subject = $1 and predicate = $2 and lifecycle < 3
    order by agent, made_at desc, id
),
rows as (
    select value, sum(confidence)::float8 as weight,
        array_agg(agent) as agents, array_agg(id) as ids
    from voices
    group by value
),
shares as (select *, weight / sum(weight) over () as share from rows)
select value, share, agents, ids,
    -sum(share * ln(share)) over () / greatest(ln(count(*) over ()), 1e-9) as score
from shares
order by weight desc, value
