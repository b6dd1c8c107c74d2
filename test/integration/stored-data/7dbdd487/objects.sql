--
-- PostgreSQL database dump
--

\restrict gyQzZLXPfKwsoKiwM4MnSLo6nweukiO4flk9jnCA3RkSFnWhqgEMRwSQYQfjUTN

-- Dumped from database version 15.18 (Debian 15.18-0+deb12u1)
-- Dumped by pg_dump version 15.18 (Debian 15.18-0+deb12u1)

SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

--
-- Name: folkmoot_objects(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.folkmoot_objects() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog'
    AS $$BEGIN NEW.version = gen_random_uuid(); NEW.updated_at = now(); RETURN NEW; END$$;


SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: folkmoot_objects; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.folkmoot_objects (
    kind text NOT NULL COLLATE pg_catalog."C",
    key text NOT NULL COLLATE pg_catalog."C",
    state json,
    types json,
    bytes bytea,
    alarm_at timestamp with time zone,
    updated_at timestamp with time zone DEFAULT now() NOT NULL,
    version uuid DEFAULT gen_random_uuid() NOT NULL
);


--
-- Data for Name: folkmoot_objects; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.folkmoot_objects VALUES ('states', 'plain', '{"balance":5,"history":[1.5,null,true],"nested":{"":{},"list":[[]]}}', '{"initial":{},"v":1}', NULL, NULL, '2027-01-08 22:26:05.344033+00', 'a13d32fc-ca33-44ec-afa0-97d1bd6893dc');
INSERT INTO public.folkmoot_objects VALUES ('states', '서울 😀', '{"이름":"수요일","문장":"\"따옴표\", \\ 그리고\n줄 바꿈 😀"}', '{"initial":{},"v":1}', NULL, NULL, '2027-01-08 22:26:05.522181+00', '4bc6e941-0151-4119-9479-eee8196d5581');
INSERT INTO public.folkmoot_objects VALUES ('states', 'odd text', '{"nul":"a[folkmoot:u0000]b","half":"[folkmoot:ud83d]","in a [folkmoot:u0000] name":1,"noncharacter":"﷐ ﷐0000"}', '{"initial":{},"v":1}', NULL, NULL, '2027-01-08 22:26:05.588086+00', '969fe4ca-db4a-45a8-b6e9-0b0be3695d88');
INSERT INTO public.folkmoot_objects VALUES ('states', 'dates', '{"at":"2026-02-03T04:05:06.789Z","list":["1970-01-01T00:00:00.000Z","+275760-09-13T00:00:00.000Z"],"text":"2026-01-01T00:00:00.000Z"}', '{"initial":{},"values":{"at":["Date"],"list.0":["Date"],"list.1":["Date"]},"v":1}', NULL, NULL, '2027-01-08 22:26:05.634972+00', '47284067-3e7e-4060-a2cb-6208c347fa0d');
INSERT INTO public.folkmoot_objects VALUES ('states', 'maps', '{"empty":[],"scores":[["민수","10"],[7,"1970-01-01T00:00:00.007Z"],[{"id":"1"},[["inner",["1970-01-01T00:00:00.001Z"]]]],["constructor",null]]}', '{"initial":{},"values":{"empty":["map"],"scores":["map",{"0.1":["bigint"],"1.1":["Date"],"2.0.id":["bigint"],"2.1":["map",{"0.1":["set",{"0":["Date"]}]}],"3.1":["undefined"]}]},"v":1}', NULL, NULL, '2027-01-08 22:26:05.677272+00', 'a961d55f-0430-4015-8e65-c5e900697254');
INSERT INTO public.folkmoot_objects VALUES ('states', 'sets', '{"empty":[],"mixed":["가",1,"2",null,null,{"at":"1970-01-01T00:00:00.002Z"}]}', '{"initial":{},"values":{"empty":["set"],"mixed":["set",{"2":["bigint"],"4":["undefined"],"5.at":["Date"]}]},"v":1}', NULL, NULL, '2027-01-08 22:26:05.733409+00', 'af0f5745-6c15-4e62-8c9b-68db92b0bd32');
INSERT INTO public.folkmoot_objects VALUES ('states', 'numbers', '{"large":"-1208925819614629174706176","odd":["NaN","Infinity","-Infinity"]}', '{"initial":{},"values":{"large":["bigint"],"odd.0":["number"],"odd.1":["number"],"odd.2":["number"]},"v":1}', NULL, NULL, '2027-01-08 22:26:05.801148+00', 'a30f8ce1-bb38-41d4-9aee-7612f5aad077');
INSERT INTO public.folkmoot_objects VALUES ('states', 'bytes', '{"buffer":"AB7/","array":"AwA=","empty":""}', '{"initial":{},"values":{"buffer":[["custom","Buffer"]],"array":[["custom","bytes"]],"empty":[["custom","Buffer"]]},"v":1}', NULL, NULL, '2027-01-08 22:26:05.831968+00', 'fc9b39cd-1f6a-4f5f-b467-37080a680a6d');
INSERT INTO public.folkmoot_objects VALUES ('states', 'undefined', '{"missing":null,"list":[1,null,null],"nested":{"missing":null}}', '{"initial":{},"values":{"missing":["undefined"],"list.1":["undefined"],"nested.missing":["undefined"]},"v":1}', NULL, NULL, '2027-01-08 22:26:05.875988+00', '8c2e49dc-3f01-4975-a7fd-0755327e5d9b');
INSERT INTO public.folkmoot_objects VALUES ('states', 'paths', '{"0":"7","a.b":"1970-01-01T00:00:00.003Z","a":{"b":"4"},"c\\":{"d":"1970-01-01T00:00:00.005Z"},"e\\.f":[6]}', '{"initial":{},"values":{"0":["bigint"],"a\\.b":["Date"],"a.b":["bigint"],"c\\\\.d":["Date"],"e\\\\\\.f":["set"]},"v":1}', NULL, NULL, '2027-01-08 22:26:05.959851+00', '2e5029a0-13e5-46ad-985e-c9bb5e761644');
INSERT INTO public.folkmoot_objects VALUES ('states', 'shared', '{"players":[{"name":"민수","joinedAt":"2026-01-01T00:00:00.000Z"}],"current":{"name":"민수","joinedAt":"2026-01-01T00:00:00.000Z"},"byName":[["민수",{"name":"민수","joinedAt":"2026-01-01T00:00:00.000Z"}]],"online":[{"name":"민수","joinedAt":"2026-01-01T00:00:00.000Z"}],"from":"2026-02-03T04:05:06.789Z","to":"2026-02-03T04:05:06.789Z"}', '{"initial":{},"values":{"players.0.joinedAt":["Date"],"current.joinedAt":["Date"],"byName":["map",{"0.1.joinedAt":["Date"]}],"online":["set",{"0.joinedAt":["Date"]}],"from":["Date"],"to":["Date"]},"referentialEqualities":{"players.0":["current","byName.0.1","online.0"],"from":["to"]},"v":1}', NULL, NULL, '2027-01-08 22:26:05.994899+00', '6b0f02b1-6c1b-4534-bb0a-20f9fbb596d0');
INSERT INTO public.folkmoot_objects VALUES ('states', '반쪽 😀', '{"halves":["[folkmoot:ud83d]","[folkmoot:ude00]","가[folkmoot:u0000]나"],"byName":[["[folkmoot:u0000]","1970-01-01T00:00:00.009Z"]],"a date in a [folkmoot:u0000] name [folkmoot:ud83d]":"1970-01-01T00:00:00.010Z"}', '{"initial":{},"values":{"byName":["map",{"0.1":["Date"]}],"a date in a [folkmoot:u0000] name [folkmoot:ud83d]":["Date"]},"v":1}', NULL, NULL, '2027-01-08 22:26:06.052053+00', 'bef2d373-5509-4275-b610-e9f67c2c048c');
INSERT INTO public.folkmoot_objects VALUES ('states', 'lookalikes', '{"literal":"[folkmoot:u005b]folkmoot:u0000]","escaped":"[folkmoot:u005b]folkmoot:u005b]folkmoot:u","backslash":"\\u0000\\[folkmoot:u0000]"}', '{"initial":{},"v":1}', NULL, NULL, '2027-01-08 22:26:06.09982+00', '11d477c7-05dd-4b40-a620-4114df7c5e72');
INSERT INTO public.folkmoot_objects VALUES ('kept', 'map', '[[1,"1970-01-01T00:00:00.000Z"]]', '{"values":["map",{"0.1":["Date"]}],"v":1}', NULL, NULL, '2027-01-08 22:26:06.221237+00', '4f901eac-43d6-404b-92a4-7c7e22f2cc7b');
INSERT INTO public.folkmoot_objects VALUES ('kept', 'date', '"2026-02-03T04:05:06.789Z"', '{"values":["Date"],"v":1}', NULL, NULL, '2027-01-08 22:26:06.250033+00', 'dc2c85bb-6f33-4b5f-94a0-f0c00961e3d2');
INSERT INTO public.folkmoot_objects VALUES ('kept', 'bigint', '"5"', '{"values":["bigint"],"v":1}', NULL, NULL, '2027-01-08 22:26:06.286019+00', 'c2330f11-42c4-47c0-b358-ee311263f53e');
INSERT INTO public.folkmoot_objects VALUES ('kept', 'text', '"글"', NULL, NULL, NULL, '2027-01-08 22:26:06.336014+00', 'b795b31a-915e-4de0-a336-337ab91856b2');
INSERT INTO public.folkmoot_objects VALUES ('kept', 'list', '[{"name":"민수","joinedAt":"2026-01-01T00:00:00.000Z"},{"name":"민수","joinedAt":"2026-01-01T00:00:00.000Z"}]', '{"values":{"0.joinedAt":["Date"],"1.joinedAt":["Date"]},"referentialEqualities":{"0":["1"]},"v":1}', NULL, NULL, '2027-01-08 22:26:06.375979+00', 'a8b93742-d0dc-4b47-96ef-27ac86e7800f');
INSERT INTO public.folkmoot_objects VALUES ('kept', '문서', NULL, NULL, '\x001eff', NULL, '2027-01-08 22:26:06.436164+00', '51bab435-14b9-4813-942b-7cefbc47d2fa');
INSERT INTO public.folkmoot_objects VALUES ('auctions', 'future', '{"top":800,"endsAt":"2200-01-01T00:00:00.456Z"}', '{"initial":{"top":0},"values":{"endsAt":["Date"]},"v":1}', NULL, '2200-01-01 00:00:00.456+00', '2027-01-08 22:26:06.516004+00', 'a2960215-da69-4200-b535-ba0cabc23f1d');
INSERT INTO public.folkmoot_objects VALUES ('narrow', '민수', '{"이름":"민수","perks":{}}', '{"initial":{"이름":0,"perks":{"coupon":0}},"v":1}', NULL, NULL, '2027-01-08 22:26:06.583948+00', 'bcd45251-4317-4233-bf4f-606096de0b2f');
INSERT INTO public.folkmoot_objects VALUES ('wide', '민수', '{"이름":"민수","perks":{},"설정 0":{"level":0},"설정 1":{"level":1},"설정 2":{"level":2},"설정 3":{"level":3},"설정 4":{"level":4},"설정 5":{"level":5},"설정 6":{"level":6},"설정 7":{"level":7},"설정 8":{"level":8},"설정 9":{"level":9},"설정 10":{"level":10},"설정 11":{"level":11},"설정 12":{"level":12},"설정 13":{"level":13},"설정 14":{"level":14},"설정 15":{"level":15},"설정 16":{"level":16},"설정 17":{"level":17},"설정 18":{"level":18},"설정 19":{"level":19},"설정 20":{"level":20},"설정 21":{"level":21},"설정 22":{"level":22},"설정 23":{"level":23},"설정 24":{"level":24},"설정 25":{"level":25},"설정 26":{"level":26},"설정 27":{"level":27},"설정 28":{"level":28},"설정 29":{"level":29},"설정 30":{"level":30},"설정 31":{"level":31},"설정 32":{"level":32},"설정 33":{"level":33},"설정 34":{"level":34},"설정 35":{"level":35},"설정 36":{"level":36},"설정 37":{"level":37},"설정 38":{"level":38},"설정 39":{"level":39},"설정 40":{"level":40},"설정 41":{"level":41},"설정 42":{"level":42},"설정 43":{"level":43},"설정 44":{"level":44},"설정 45":{"level":45},"설정 46":{"level":46},"설정 47":{"level":47},"설정 48":{"level":48},"설정 49":{"level":49},"설정 50":{"level":50},"설정 51":{"level":51},"설정 52":{"level":52},"설정 53":{"level":53},"설정 54":{"level":54},"설정 55":{"level":55},"설정 56":{"level":56},"설정 57":{"level":57},"설정 58":{"level":58},"설정 59":{"level":59}}', '{"initial":"G7YFAMSq6ZTNnE6BLWnOMqhSZSYuwiJLFwrreITJuberZam1hTGFwcbY8bUDwfcQ6fL7f6foZ3nsl8fVKfohFjvVEf1szCNN73Q/Z7MvHR2YA4AgMNTQQAvdap66mU8gFImllkbaSbNAIBAIBAKBQCAUCoVCoVAoFIpEIpFIJBKJRGKxWCwWi8XiwDUC","v":1}', NULL, NULL, '2027-01-08 22:26:06.667476+00', '35656855-feab-4cd9-b6c1-9ab51b1a000d');
INSERT INTO public.folkmoot_objects VALUES ('wallets', 'passed 0', '{"euros":7,"note":"용돈[folkmoot:u0000]","openedAt":"2026-03-01T00:00:00.000Z","entries":[["첫째","2026-03-01T00:00:00.000Z"]]}', '{"initial":{"euros":0},"values":{"openedAt":["Date"],"entries":["map",{"0.1":["Date"]}]},"referentialEqualities":{"openedAt":["entries.0.1"]},"v":1}', NULL, NULL, '2027-01-08 22:26:06.969908+00', 'f8531833-8f54-439e-b545-04e5b01249a3');
INSERT INTO public.folkmoot_objects VALUES ('wallets', 'passed 2', '{"note":"용돈[folkmoot:u0000]","openedAt":"2026-03-01T00:00:00.000Z","entries":[["첫째","2026-03-01T00:00:00.000Z"]],"cents":701}', '{"migrations":2,"referentialEqualities":[0],"initial":{"cents":0},"types":{"values":{"openedAt":["Date"],"entries":["map",{"0.1":["Date"]}]},"referentialEqualities":{"openedAt":["entries.0.1"]},"v":1}}', NULL, NULL, '2027-01-08 22:26:08.279769+00', 'f6641e7c-dfb4-4e47-8d8f-4aea38996cdc');
INSERT INTO public.folkmoot_objects VALUES ('wide-wallets', 'passed 0', '{"이름":"","perks":{"coupon":"환영"},"설정 0":{"level":0},"설정 1":{"level":1},"설정 2":{"level":2},"설정 3":{"level":3},"설정 4":{"level":4},"설정 5":{"level":5},"설정 6":{"level":6},"설정 7":{"level":7},"설정 8":{"level":8},"설정 9":{"level":9},"설정 10":{"level":10},"설정 11":{"level":11},"설정 12":{"level":12},"설정 13":{"level":13},"설정 14":{"level":14},"설정 15":{"level":15},"설정 16":{"level":16},"설정 17":{"level":17},"설정 18":{"level":18},"설정 19":{"level":19},"설정 20":{"level":20},"설정 21":{"level":21},"설정 22":{"level":22},"설정 23":{"level":23},"설정 24":{"level":24},"설정 25":{"level":25},"설정 26":{"level":26},"설정 27":{"level":27},"설정 28":{"level":28},"설정 29":{"level":29},"설정 30":{"level":30},"설정 31":{"level":31},"설정 32":{"level":32},"설정 33":{"level":33},"설정 34":{"level":34},"설정 35":{"level":35},"설정 36":{"level":36},"설정 37":{"level":37},"설정 38":{"level":38},"설정 39":{"level":39},"설정 40":{"level":40},"설정 41":{"level":41},"설정 42":{"level":42},"설정 43":{"level":43},"설정 44":{"level":44},"설정 45":{"level":45},"설정 46":{"level":46},"설정 47":{"level":47},"설정 48":{"level":48},"설정 49":{"level":49},"설정 50":{"level":50},"설정 51":{"level":51},"설정 52":{"level":52},"설정 53":{"level":53},"설정 54":{"level":54},"설정 55":{"level":55},"설정 56":{"level":56},"설정 57":{"level":57},"설정 58":{"level":58},"설정 59":{"level":59},"euros":7,"note":"용돈[folkmoot:u0000]","openedAt":"2026-03-01T00:00:00.000Z","entries":[["첫째","2026-03-01T00:00:00.000Z"]]}', '{"initial":"G8AFAMT/mFuq3M/TJ7NWuSXE045GqETxkKiNIUzOvV0ttawtjCkMNsaOrx0IvocYL7//9xRdkcS638520Q0xXamO6IpjEuPpPd7Pk+JLRwdKABAEhgpqaKBdlambcgKhSCyV1NJMmgUCgUAgEAgEAqFQKBQKhUKhUCQSiUQikUgkEovFYrFYLBaHrv1hu9pFVxwB","values":{"openedAt":["Date"],"entries":["map",{"0.1":["Date"]}]},"referentialEqualities":{"openedAt":["entries.0.1"]},"v":1}', NULL, NULL, '2027-01-08 22:26:07.173585+00', '693bbd1e-8537-4b1e-8e9d-6efa7e41c129');
INSERT INTO public.folkmoot_objects VALUES ('kept-wallets', 'passed 0', '{"euros":7,"note":"용돈[folkmoot:u0000]","openedAt":"2026-03-01T00:00:00.000Z","entries":[["첫째","2026-03-01T00:00:00.000Z"]]}', '{"values":{"openedAt":["Date"],"entries":["map",{"0.1":["Date"]}]},"referentialEqualities":{"openedAt":["entries.0.1"]},"v":1}', NULL, NULL, '2027-01-08 22:26:07.306113+00', 'ea06fbfd-f443-4578-b26f-317f3d12b6b1');
INSERT INTO public.folkmoot_objects VALUES ('wallets', 'passed 1', '{"note":"용돈[folkmoot:u0000]","openedAt":"2026-03-01T00:00:00.000Z","entries":[["첫째","2026-03-01T00:00:00.000Z"]],"cents":700}', '{"migrations":1,"referentialEqualities":[0],"initial":{"cents":0},"types":{"values":{"openedAt":["Date"],"entries":["map",{"0.1":["Date"]}]},"referentialEqualities":{"openedAt":["entries.0.1"]},"v":1}}', NULL, NULL, '2027-01-08 22:26:07.518757+00', 'ab46d81d-afd3-425c-a8d9-3af138df5669');
INSERT INTO public.folkmoot_objects VALUES ('wide-wallets', 'passed 1', '{"이름":"","perks":{"coupon":"환영"},"설정 0":{"level":0},"설정 1":{"level":1},"설정 2":{"level":2},"설정 3":{"level":3},"설정 4":{"level":4},"설정 5":{"level":5},"설정 6":{"level":6},"설정 7":{"level":7},"설정 8":{"level":8},"설정 9":{"level":9},"설정 10":{"level":10},"설정 11":{"level":11},"설정 12":{"level":12},"설정 13":{"level":13},"설정 14":{"level":14},"설정 15":{"level":15},"설정 16":{"level":16},"설정 17":{"level":17},"설정 18":{"level":18},"설정 19":{"level":19},"설정 20":{"level":20},"설정 21":{"level":21},"설정 22":{"level":22},"설정 23":{"level":23},"설정 24":{"level":24},"설정 25":{"level":25},"설정 26":{"level":26},"설정 27":{"level":27},"설정 28":{"level":28},"설정 29":{"level":29},"설정 30":{"level":30},"설정 31":{"level":31},"설정 32":{"level":32},"설정 33":{"level":33},"설정 34":{"level":34},"설정 35":{"level":35},"설정 36":{"level":36},"설정 37":{"level":37},"설정 38":{"level":38},"설정 39":{"level":39},"설정 40":{"level":40},"설정 41":{"level":41},"설정 42":{"level":42},"설정 43":{"level":43},"설정 44":{"level":44},"설정 45":{"level":45},"설정 46":{"level":46},"설정 47":{"level":47},"설정 48":{"level":48},"설정 49":{"level":49},"설정 50":{"level":50},"설정 51":{"level":51},"설정 52":{"level":52},"설정 53":{"level":53},"설정 54":{"level":54},"설정 55":{"level":55},"설정 56":{"level":56},"설정 57":{"level":57},"설정 58":{"level":58},"설정 59":{"level":59},"note":"용돈[folkmoot:u0000]","openedAt":"2026-03-01T00:00:00.000Z","entries":[["첫째","2026-03-01T00:00:00.000Z"]],"cents":700}', '{"migrations":1,"referentialEqualities":[0],"initial":"G8AFAMT/OJW09znzjSzTXKhjWq5W0OLYQFVrECbn3q6WWtYWxhQGG2PH1w4E32NMl9//e4quSGIz7Ob76Mbo16ojuuKYxHR6T/fzrPjS0YESAASBoYIaGmhXZeqmnEAoEksltTSTZoFAIBAIBAKBQCgUCoVCoVAoFIlEIpFIJBKJxGKxWCwWi8Whaz+sDvvoiiM=","types":{"values":{"openedAt":["Date"],"entries":["map",{"0.1":["Date"]}]},"referentialEqualities":{"openedAt":["entries.0.1"]},"v":1}}', NULL, NULL, '2027-01-08 22:26:07.69811+00', '670dced2-7e9e-46a4-b58d-a21c3435f7ae');
INSERT INTO public.folkmoot_objects VALUES ('kept-wallets', 'passed 2', '{"note":"용돈[folkmoot:u0000]","openedAt":"2026-03-01T00:00:00.000Z","entries":[["첫째","2026-03-01T00:00:00.000Z"]],"cents":701}', '{"migrations":2,"referentialEqualities":[0],"types":{"values":{"openedAt":["Date"],"entries":["map",{"0.1":["Date"]}]},"referentialEqualities":{"openedAt":["entries.0.1"]},"v":1}}', NULL, NULL, '2027-01-08 22:26:08.391161+00', '73f1a7b4-c87f-4bd3-9675-69be11a8fc9c');
INSERT INTO public.folkmoot_objects VALUES ('kept-wallets', 'passed 1', '{"note":"용돈[folkmoot:u0000]","openedAt":"2026-03-01T00:00:00.000Z","entries":[["첫째","2026-03-01T00:00:00.000Z"]],"cents":700}', '{"migrations":1,"referentialEqualities":[0],"types":{"values":{"openedAt":["Date"],"entries":["map",{"0.1":["Date"]}]},"referentialEqualities":{"openedAt":["entries.0.1"]},"v":1}}', NULL, NULL, '2027-01-08 22:26:07.857309+00', '34694e18-3f24-4b3a-a2f7-cc7e6e048fe2');
INSERT INTO public.folkmoot_objects VALUES ('wide-wallets', 'passed 2', '{"이름":"","perks":{"coupon":"환영"},"설정 0":{"level":0},"설정 1":{"level":1},"설정 2":{"level":2},"설정 3":{"level":3},"설정 4":{"level":4},"설정 5":{"level":5},"설정 6":{"level":6},"설정 7":{"level":7},"설정 8":{"level":8},"설정 9":{"level":9},"설정 10":{"level":10},"설정 11":{"level":11},"설정 12":{"level":12},"설정 13":{"level":13},"설정 14":{"level":14},"설정 15":{"level":15},"설정 16":{"level":16},"설정 17":{"level":17},"설정 18":{"level":18},"설정 19":{"level":19},"설정 20":{"level":20},"설정 21":{"level":21},"설정 22":{"level":22},"설정 23":{"level":23},"설정 24":{"level":24},"설정 25":{"level":25},"설정 26":{"level":26},"설정 27":{"level":27},"설정 28":{"level":28},"설정 29":{"level":29},"설정 30":{"level":30},"설정 31":{"level":31},"설정 32":{"level":32},"설정 33":{"level":33},"설정 34":{"level":34},"설정 35":{"level":35},"설정 36":{"level":36},"설정 37":{"level":37},"설정 38":{"level":38},"설정 39":{"level":39},"설정 40":{"level":40},"설정 41":{"level":41},"설정 42":{"level":42},"설정 43":{"level":43},"설정 44":{"level":44},"설정 45":{"level":45},"설정 46":{"level":46},"설정 47":{"level":47},"설정 48":{"level":48},"설정 49":{"level":49},"설정 50":{"level":50},"설정 51":{"level":51},"설정 52":{"level":52},"설정 53":{"level":53},"설정 54":{"level":54},"설정 55":{"level":55},"설정 56":{"level":56},"설정 57":{"level":57},"설정 58":{"level":58},"설정 59":{"level":59},"note":"용돈[folkmoot:u0000]","openedAt":"2026-03-01T00:00:00.000Z","entries":[["첫째","2026-03-01T00:00:00.000Z"]],"cents":701}', '{"migrations":2,"referentialEqualities":[0],"initial":"G8AFAMT/OJW09znzjSzTXKhjWq5W0OLYQFVrECbn3q6WWtYWxhQGG2PH1w4E32NMl9//e4quSGIz7Ob76Mbo16ojuuKYxHR6T/fzrPjS0YESAASBoYIaGmhXZeqmnEAoEksltTSTZoFAIBAIBAKBQCgUCoVCoVAoFIlEIpFIJBKJxGKxWCwWi8Whaz+sDvvoiiM=","types":{"values":{"openedAt":["Date"],"entries":["map",{"0.1":["Date"]}]},"referentialEqualities":{"openedAt":["entries.0.1"]},"v":1}}', NULL, NULL, '2027-01-08 22:26:08.338377+00', '75be7ada-012f-489a-ad44-79aa154a2f91');


--
-- Name: folkmoot_objects folkmoot_objects_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.folkmoot_objects
    ADD CONSTRAINT folkmoot_objects_pkey PRIMARY KEY (kind, key);


--
-- Name: folkmoot_objects_kind_alarm_at_key_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX folkmoot_objects_kind_alarm_at_key_idx ON public.folkmoot_objects USING btree (kind, alarm_at, key) WHERE (alarm_at IS NOT NULL);


--
-- Name: folkmoot_objects new_version; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER new_version BEFORE UPDATE ON public.folkmoot_objects FOR EACH ROW WHEN ((new.version = old.version)) EXECUTE FUNCTION public.folkmoot_objects();


--
-- PostgreSQL database dump complete
--

\unrestrict gyQzZLXPfKwsoKiwM4MnSLo6nweukiO4flk9jnCA3RkSFnWhqgEMRwSQYQfjUTN

