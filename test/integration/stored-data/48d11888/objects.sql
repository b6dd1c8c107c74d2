--
-- PostgreSQL database dump
--

\restrict MCYYGzjEVBWcaOqkoLY8QgXF5u8BeSw9gR2J9EGN8ajjpGa89hFpSArSe6byY0O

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

INSERT INTO public.folkmoot_objects VALUES ('states', 'plain', '{"balance":5,"history":[1.5,null,true],"nested":{"":{},"list":[[]]}}', NULL, NULL, NULL, '2027-01-08 13:13:49.138735+00', 'b0119214-9675-4567-93fe-cf7764004ade');
INSERT INTO public.folkmoot_objects VALUES ('states', '서울 😀', '{"이름":"수요일","문장":"\"따옴표\", \\ 그리고\n줄 바꿈 😀"}', NULL, NULL, NULL, '2027-01-08 13:13:49.153878+00', '4ffca298-3291-4f27-95b9-dc90d22c73d3');
INSERT INTO public.folkmoot_objects VALUES ('states', 'odd text', '{"nul":"a\u0000b","half":"\ud83d","in a \u0000 name":1,"noncharacter":"﷐ ﷐0000"}', NULL, NULL, NULL, '2027-01-08 13:13:49.163764+00', 'f2148525-aa32-450b-b768-e592122df0e1');
INSERT INTO public.folkmoot_objects VALUES ('states', 'dates', '{"at":"2026-02-03T04:05:06.789Z","list":["1970-01-01T00:00:00.000Z","+275760-09-13T00:00:00.000Z"],"text":"2026-01-01T00:00:00.000Z"}', '{"values":{"at":["Date"],"list.0":["Date"],"list.1":["Date"]},"v":1}', NULL, NULL, '2027-01-08 13:13:49.176445+00', '073d3cfe-fa96-4f7d-b2b2-8abc157a9b15');
INSERT INTO public.folkmoot_objects VALUES ('states', 'maps', '{"empty":[],"scores":[["민수","10"],[7,"1970-01-01T00:00:00.007Z"],[{"id":"1"},[["inner",["1970-01-01T00:00:00.001Z"]]]],["constructor",null]]}', '{"values":{"empty":["map"],"scores":["map",{"0.1":["bigint"],"1.1":["Date"],"2.1":["map",{"0.1":["set",{"0":["Date"]}]}],"2.0.id":["bigint"],"3.1":["undefined"]}]},"v":1}', NULL, NULL, '2027-01-08 13:13:49.189512+00', '40a2ca68-a611-4b64-857e-64063146ceff');
INSERT INTO public.folkmoot_objects VALUES ('states', 'sets', '{"empty":[],"mixed":["가",1,"2",null,null,{"at":"1970-01-01T00:00:00.002Z"}]}', '{"values":{"empty":["set"],"mixed":["set",{"2":["bigint"],"4":["undefined"],"5.at":["Date"]}]},"v":1}', NULL, NULL, '2027-01-08 13:13:49.194597+00', 'f9929b64-d8a2-4754-acc8-3f931860aed7');
INSERT INTO public.folkmoot_objects VALUES ('states', 'numbers', '{"large":"-1208925819614629174706176","odd":["NaN","Infinity","-Infinity"]}', '{"values":{"large":["bigint"],"odd.0":["number"],"odd.1":["number"],"odd.2":["number"]},"v":1}', NULL, NULL, '2027-01-08 13:13:49.205896+00', 'aa9e7bdd-0a44-48de-953b-273735faf51d');
INSERT INTO public.folkmoot_objects VALUES ('states', 'bytes', '{"buffer":"AB7/","array":"AwA=","empty":""}', '{"values":{"buffer":[["custom","Buffer"]],"array":[["custom","bytes"]],"empty":[["custom","Buffer"]]},"v":1}', NULL, NULL, '2027-01-08 13:13:49.213118+00', '6f58ac09-4f15-4904-98e6-981aa85cf2c4');
INSERT INTO public.folkmoot_objects VALUES ('states', 'undefined', '{"missing":null,"list":[1,null,null],"nested":{"missing":null}}', '{"values":{"missing":["undefined"],"list.1":["undefined"],"nested.missing":["undefined"]},"v":1}', NULL, NULL, '2027-01-08 13:13:49.218844+00', 'a8c6810e-c4c2-457c-b25e-a83a66b0f38c');
INSERT INTO public.folkmoot_objects VALUES ('states', 'paths', '{"0":"7","a.b":"1970-01-01T00:00:00.003Z","a":{"b":"4"},"c\\":{"d":"1970-01-01T00:00:00.005Z"},"e\\.f":[6]}', '{"values":{"0":["bigint"],"a\\.b":["Date"],"a.b":["bigint"],"c\\\\.d":["Date"],"e\\\\\\.f":["set"]},"v":1}', NULL, NULL, '2027-01-08 13:13:49.225671+00', '7f33dcdb-c064-43b9-a6dc-fa3f09838090');
INSERT INTO public.folkmoot_objects VALUES ('states', 'shared', '{"players":[{"name":"민수","joinedAt":"2026-01-01T00:00:00.000Z"}],"current":{"name":"민수","joinedAt":"2026-01-01T00:00:00.000Z"},"byName":[["민수",{"name":"민수","joinedAt":"2026-01-01T00:00:00.000Z"}]],"online":[{"name":"민수","joinedAt":"2026-01-01T00:00:00.000Z"}],"from":"2026-02-03T04:05:06.789Z","to":"2026-02-03T04:05:06.789Z"}', '{"values":{"players.0.joinedAt":["Date"],"current.joinedAt":["Date"],"byName":["map",{"0.1.joinedAt":["Date"]}],"online":["set",{"0.joinedAt":["Date"]}],"from":["Date"],"to":["Date"]},"referentialEqualities":{"players.0":["current","byName.0.1","online.0"],"from":["to"]},"v":1}', NULL, NULL, '2027-01-08 13:13:49.235796+00', '1273b693-a7ae-470e-a8a1-d9eb9422d342');
INSERT INTO public.folkmoot_objects VALUES ('kept', 'map', '[[1,"1970-01-01T00:00:00.000Z"]]', '{"values":["map",{"0.1":["Date"]}],"v":1}', NULL, NULL, '2027-01-08 13:13:49.247428+00', '46ab2b8a-b0b1-4c21-afa7-4cc9e4963485');
INSERT INTO public.folkmoot_objects VALUES ('kept', 'date', '"2026-02-03T04:05:06.789Z"', '{"values":["Date"],"v":1}', NULL, NULL, '2027-01-08 13:13:49.253993+00', 'd55b9a48-21ab-4497-a032-cde6cb533619');
INSERT INTO public.folkmoot_objects VALUES ('kept', 'bigint', '"5"', '{"values":["bigint"],"v":1}', NULL, NULL, '2027-01-08 13:13:49.258241+00', '82455a1d-5754-4714-86f1-ecd6fc978794');
INSERT INTO public.folkmoot_objects VALUES ('kept', 'text', '"글"', NULL, NULL, NULL, '2027-01-08 13:13:49.263857+00', '4ddd279a-f90f-4440-941d-0e377b3c19e9');
INSERT INTO public.folkmoot_objects VALUES ('kept', 'list', '[{"name":"민수","joinedAt":"2026-01-01T00:00:00.000Z"},{"name":"민수","joinedAt":"2026-01-01T00:00:00.000Z"}]', '{"values":{"0.joinedAt":["Date"],"1.joinedAt":["Date"]},"referentialEqualities":{"0":["1"]},"v":1}', NULL, NULL, '2027-01-08 13:13:49.27135+00', 'cc3bbfe6-664e-4c8e-a9ab-5c7097071c4c');
INSERT INTO public.folkmoot_objects VALUES ('kept', '문서', NULL, NULL, '\x001eff', NULL, '2027-01-08 13:13:49.275264+00', '055404a7-9760-4bde-9163-51a8e6b36cbd');
INSERT INTO public.folkmoot_objects VALUES ('auctions', 'overdue', '{"top":700,"endsAt":"2026-01-01T12:00:00.123Z"}', '{"values":{"endsAt":["Date"]},"v":1}', NULL, '2026-01-01 12:00:00.123+00', '2027-01-08 13:13:49.315585+00', 'ad7fe6c1-415f-4464-b563-237fbac57032');
INSERT INTO public.folkmoot_objects VALUES ('auctions', 'future', '{"top":800,"endsAt":"2200-01-01T00:00:00.456Z"}', '{"values":{"endsAt":["Date"]},"v":1}', NULL, '2200-01-01 00:00:00.456+00', '2027-01-08 13:13:49.318831+00', 'c9e693bf-8201-49b4-a8fa-664ee18cdeaf');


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

\unrestrict MCYYGzjEVBWcaOqkoLY8QgXF5u8BeSw9gR2J9EGN8ajjpGa89hFpSArSe6byY0O

