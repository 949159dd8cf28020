package main

import (
	"time"

	pd "github.com/PagerDuty/go-pagerduty"
)

func reference(kind, id string) pd.APIObject { return pd.APIObject{ID: id, Type: kind + "_reference"} }

func inDays(days int) string { return time.Now().AddDate(0, 0, days).Format(time.RFC3339) }

func callPagerDuty() {
	c := pd.NewClient(env("TOKEN"), pd.WithAPIEndpoint(env("URL")), pd.WithV2EventsAPIEndpoint(env("URL")))
	payload := &pd.V2Payload{Summary: "disk full", Source: "db-1", Severity: "critical"}
	check("ManageEvent")(c.ManageEventWithContext(ctx, &pd.V2Event{RoutingKey: env("KEY"), Action: "trigger", Payload: payload}))
	check("CreateEvent")(pd.CreateEvent(pd.Event{ServiceKey: env("KEY"), Type: "trigger", Description: "fan broken"}))
	check("CreateChangeEvent")(c.CreateChangeEventWithContext(ctx, pd.ChangeEvent{RoutingKey: env("KEY"), Payload: pd.ChangeEventPayload{Summary: "deployed"}}))
	configuration(c)
	incidents(c)
	check("ListOnCalls")(c.ListOnCallsWithContext(ctx, pd.ListOnCallOptions{Includes: []string{"users", "schedules", "escalation_policies"}}))
	check("ListNotifications")(c.ListNotificationsWithContext(ctx, pd.ListNotificationOptions{Since: inDays(-1), Until: inDays(1)}))
	check("ListAbilities")(c.ListAbilitiesWithContext(ctx))
	check("TestAbility")(c.TestAbilityWithContext(ctx, "teams"))
	check("ListPriorities")(c.ListPrioritiesWithContext(ctx, pd.ListPrioritiesOptions{}))
	check("ListVendors")(c.ListVendorsWithContext(ctx, pd.ListVendorOptions{}))
	check("ListLicenses")(c.ListLicensesWithContext(ctx))
	check("ListLicenseAllocations")(c.ListLicenseAllocationsWithContext(ctx, pd.ListLicenseAllocationsOptions{}))
	// ListAuditRecordsPaginated crashes on the null cursor that ends the list.
	check("ListAuditRecords")(c.ListAuditRecords(ctx, pd.ListAuditRecordsOptions{}))
	check("ListTags")(c.ListTagsPaginated(ctx, pd.ListTagOptions{}))
	check("GetTagsForEntity")(c.GetTagsForEntityPaginated(ctx, "users", env("BOB"), pd.ListTagOptions{}))
	check("ListBusinessServices")(c.ListBusinessServicesPaginated(ctx, pd.ListBusinessServiceOptions{}))
	check("ListAddons")(c.ListAddonsWithContext(ctx, pd.ListAddonOptions{}))
	check("ListExtensions")(c.ListExtensionsWithContext(ctx, pd.ListExtensionOptions{}))
	check("ListRulesets")(c.ListRulesetsPaginated(ctx))
	check("ListServiceRules")(c.ListServiceRulesPaginated(ctx, env("SERVICE")))
	check("ListResponsePlays")(c.ListResponsePlays(ctx, pd.ListResponsePlaysOptions{From: "ann@example.org"}))
	check("CreateTag")(c.CreateTagWithContext(ctx, &pd.Tag{Label: "db"}))
	check("GetAggregatedIncidentData")(c.GetAggregatedIncidentData(ctx, pd.AnalyticsRequest{}))
}

// configuration creates, reads, puts back and deletes one object of each kind.
func configuration(c *pd.Client) {
	user := need(c.CreateUserWithContext(ctx, pd.User{Name: "Cy", Email: "cy@example.org"}))("CreateUser")
	check("ListUsers")(c.ListUsersWithContext(ctx, pd.ListUsersOptions{Includes: []string{"contact_methods", "notification_rules", "teams"}}))
	check("GetCurrentUser")(c.GetCurrentUserWithContext(ctx, pd.GetCurrentUserOptions{}))
	check("UpdateUser")(c.UpdateUserWithContext(ctx, *need(c.GetUserWithContext(ctx, user.ID, pd.GetUserOptions{}))("GetUser")))
	sms := pd.ContactMethod{Type: "sms_contact_method", Label: "mobile", Address: "1512345678", CountryCode: 49}
	sms = *need(c.CreateUserContactMethodWithContext(ctx, user.ID, sms))("CreateUserContactMethod")
	check("ListUserContactMethods")(c.ListUserContactMethodsWithContext(ctx, user.ID))
	check("GetUserContactMethod")(c.GetUserContactMethodWithContext(ctx, user.ID, sms.ID))
	check("UpdateUserContactMethod")(c.UpdateUserContactMethodWthContext(ctx, user.ID, sms))
	rule := pd.NotificationRule{Type: "assignment_notification_rule", Urgency: "high", ContactMethod: sms}
	rule = *need(c.CreateUserNotificationRuleWithContext(ctx, user.ID, rule))("CreateUserNotificationRule")
	check("ListUserNotificationRules")(c.ListUserNotificationRulesWithContext(ctx, user.ID))
	check("GetUserNotificationRule")(c.GetUserNotificationRuleWithContext(ctx, user.ID, rule.ID))
	check("UpdateUserNotificationRule")(c.UpdateUserNotificationRuleWithContext(ctx, user.ID, rule))
	check("DeleteUserNotificationRule")(c.DeleteUserNotificationRuleWithContext(ctx, user.ID, rule.ID))
	check("DeleteUserContactMethod")(c.DeleteUserContactMethodWithContext(ctx, user.ID, sms.ID))

	layer := pd.ScheduleLayer{
		Start: inDays(0), RotationVirtualStart: inDays(0), RotationTurnLengthSeconds: 86400,
		Users: []pd.UserReference{{User: reference("user", user.ID)}},
	}
	schedule := &pd.Schedule{Name: "second", TimeZone: "Europe/Berlin", ScheduleLayers: []pd.ScheduleLayer{layer}}
	check("PreviewSchedule")(c.PreviewScheduleWithContext(ctx, *schedule, pd.PreviewScheduleOptions{}))
	schedule = need(c.CreateScheduleWithContext(ctx, *schedule))("CreateSchedule")
	check("ListSchedules")(c.ListSchedulesWithContext(ctx, pd.ListSchedulesOptions{}))
	schedule = need(c.GetScheduleWithContext(ctx, schedule.ID, pd.GetScheduleOptions{Since: inDays(0), Until: inDays(7)}))("GetSchedule")
	check("UpdateSchedule")(c.UpdateScheduleWithContext(ctx, schedule.ID, *schedule))
	override := &pd.Override{Start: inDays(1), End: inDays(2), User: reference("user", env("BOB"))}
	override = need(c.CreateOverrideWithContext(ctx, schedule.ID, *override))("CreateOverride")
	check("ListOverrides")(c.ListOverridesWithContext(ctx, schedule.ID, pd.ListOverridesOptions{Since: inDays(0), Until: inDays(7)}))
	check("ListOnCallUsers")(c.ListOnCallUsersWithContext(ctx, schedule.ID, pd.ListOnCallUsersOptions{}))
	check("DeleteOverride")(c.DeleteOverrideWithContext(ctx, schedule.ID, override.ID))

	level := pd.EscalationRule{Delay: 10, Targets: []pd.APIObject{reference("schedule", schedule.ID)}}
	policy := need(c.CreateEscalationPolicyWithContext(ctx, pd.EscalationPolicy{Name: "second", EscalationRules: []pd.EscalationRule{level}}))("CreateEscalationPolicy")
	check("ListEscalationPolicies")(c.ListEscalationPoliciesWithContext(ctx, pd.ListEscalationPoliciesOptions{Includes: []string{"targets"}}))
	policy = need(c.GetEscalationPolicyWithContext(ctx, policy.ID, &pd.GetEscalationPolicyOptions{}))("GetEscalationPolicy")
	check("UpdateEscalationPolicy")(c.UpdateEscalationPolicyWithContext(ctx, policy.ID, *policy))

	team := need(c.CreateTeamWithContext(ctx, &pd.Team{Name: "db"}))("CreateTeam")
	check("ListTeams")(c.ListTeamsWithContext(ctx, pd.ListTeamOptions{}))
	check("UpdateTeam")(c.UpdateTeamWithContext(ctx, team.ID, need(c.GetTeamWithContext(ctx, team.ID))("GetTeam")))
	check("AddUserToTeam")(c.AddUserToTeamWithContext(ctx, pd.AddUserToTeamOptions{TeamID: team.ID, UserID: user.ID}))
	check("ListTeamMembers")(c.ListTeamMembersPaginated(ctx, team.ID))
	check("AddEscalationPolicyToTeam")(c.AddEscalationPolicyToTeamWithContext(ctx, team.ID, policy.ID))
	check("RemoveEscalationPolicyFromTeam")(c.RemoveEscalationPolicyFromTeamWithContext(ctx, team.ID, policy.ID))
	check("RemoveUserFromTeam")(c.RemoveUserFromTeamWithContext(ctx, team.ID, user.ID))

	service := need(c.CreateServiceWithContext(ctx, pd.Service{Name: "blog", EscalationPolicy: *policy}))("CreateService")
	check("ListServices")(c.ListServicesPaginated(ctx, pd.ListServiceOptions{Includes: []string{"integrations", "escalation_policies"}}))
	check("UpdateService")(c.UpdateServiceWithContext(ctx, *need(c.GetServiceWithContext(ctx, service.ID, &pd.GetServiceOptions{}))("GetService")))
	for _, given := range []pd.Integration{
		{Type: "events_api_v2_inbound_integration", Name: "events"},
		{Type: "generic_email_inbound_integration", Name: "mail", IntegrationEmail: "blog@pd.test"},
	} {
		made := need(c.CreateIntegrationWithContext(ctx, service.ID, given))("CreateIntegration")
		made = need(c.GetIntegrationWithContext(ctx, service.ID, made.ID, pd.GetIntegrationOptions{}))("GetIntegration")
		check("UpdateIntegration")(c.UpdateIntegrationWithContext(ctx, service.ID, *made))
		check("DeleteIntegration")(c.DeleteIntegrationWithContext(ctx, service.ID, made.ID))
	}
	window := &pd.MaintenanceWindow{StartTime: inDays(1), EndTime: inDays(2), Services: []pd.APIObject{reference("service", service.ID)}}
	window = need(c.CreateMaintenanceWindowWithContext(ctx, "ann@example.org", *window))("CreateMaintenanceWindow")
	check("ListMaintenanceWindows")(c.ListMaintenanceWindowsWithContext(ctx, pd.ListMaintenanceWindowsOptions{}))
	window = need(c.GetMaintenanceWindowWithContext(ctx, window.ID, pd.GetMaintenanceWindowOptions{}))("GetMaintenanceWindow")
	check("UpdateMaintenanceWindow")(c.UpdateMaintenanceWindowWithContext(ctx, *window))

	check("DeleteMaintenanceWindow")(c.DeleteMaintenanceWindowWithContext(ctx, window.ID))
	check("DeleteService")(c.DeleteServiceWithContext(ctx, service.ID))
	check("DeleteEscalationPolicy")(c.DeleteEscalationPolicyWithContext(ctx, policy.ID))
	check("DeleteSchedule")(c.DeleteScheduleWithContext(ctx, schedule.ID))
	check("DeleteTeam")(c.DeleteTeamWithContext(ctx, team.ID))
	check("DeleteUser")(c.DeleteUserWithContext(ctx, user.ID))
}

func incidents(c *pd.Client) {
	const from = "ann@example.org"
	options := pd.ListIncidentsOptions{SortBy: "incident_number:asc", Includes: []string{"assignees", "first_trigger_log_entries", "services"}}
	id := need(c.ListIncidentsWithContext(ctx, options))("ListIncidents").Incidents[0].ID
	manual := &pd.CreateIncidentOptions{
		Title: "by hand", Service: &pd.APIReference{ID: env("SERVICE"), Type: "service_reference"},
		Body: &pd.APIDetails{Type: "incident_body", Details: "words"},
	}
	other := need(c.CreateIncidentWithContext(ctx, from, manual))("CreateIncident")
	check("GetIncident")(c.GetIncidentWithContext(ctx, id))
	check("ManageIncidents")(c.ManageIncidentsWithContext(ctx, from, []pd.ManageIncidentsOptions{{ID: id, Status: "acknowledged"}}))
	check("SnoozeIncident")(c.SnoozeIncidentWithContext(ctx, id, 600))
	check("CreateIncidentNote")(c.CreateIncidentNoteWithContext(ctx, id, pd.IncidentNote{Content: "looking"}))
	check("ListIncidentNotes")(c.ListIncidentNotesWithContext(ctx, id))
	target := pd.ResponderRequestTargetWrapper{Target: pd.ResponderRequestTarget{APIObject: reference("user", env("BOB"))}}
	request := pd.ResponderRequestOptions{From: from, RequesterID: env("ANN"), Message: "help", Targets: []pd.ResponderRequestTargetWrapper{target}}
	check("ResponderRequest")(c.ResponderRequestWithContext(ctx, id, request))
	bob := []pd.IncidentNotificationSubscriber{{SubscriberID: env("BOB"), SubscriberType: "user"}}
	check("AddIncidentNotificationSubscribers")(c.AddIncidentNotificationSubscribersWithContext(ctx, id, bob))
	check("ListIncidentNotificationSubscribers")(c.ListIncidentNotificationSubscribersWithContext(ctx, id))
	check("CreateIncidentStatusUpdate")(c.CreateIncidentStatusUpdate(ctx, id, from, "nearly done"))
	check("RemoveIncidentNotificationSubscribers")(c.RemoveIncidentNotificationSubscribersWithContext(ctx, id, bob))
	check("MergeIncidents")(c.MergeIncidentsWithContext(ctx, from, id, []pd.MergeIncidentsOptions{{ID: other.ID, Type: "incident_reference"}}))
	alert := need(c.ListIncidentAlertsWithContext(ctx, id, pd.ListIncidentAlertsOptions{}))("ListIncidentAlerts").Alerts[0]
	check("GetIncidentAlert")(c.GetIncidentAlertWithContext(ctx, id, alert.ID))
	alert.Status = "resolved"
	check("ManageIncidentAlerts")(c.ManageIncidentAlerts(ctx, id, from, &pd.IncidentAlertList{Alerts: []pd.IncidentAlert{alert}}))
	check("ListIncidentLogEntries")(c.ListIncidentLogEntriesWithContext(ctx, id, pd.ListIncidentLogEntriesOptions{Includes: []string{"channels"}}))
	entry := need(c.ListLogEntriesWithContext(ctx, pd.ListLogEntriesOptions{Includes: []string{"incidents"}}))("ListLogEntries").LogEntries[0]
	check("GetLogEntry")(c.GetLogEntryWithContext(ctx, entry.ID, pd.GetLogEntryOptions{}))
}
